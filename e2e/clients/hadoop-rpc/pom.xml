<?xml version="1.0" encoding="UTF-8"?>
<!-- Tests the unmodified Hadoop client over hdfs://, with servers that the tests kill, pause and
     restart. e2e/clients/hadoop-rpc/run starts them first. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.metafs.e2e</groupId>
  <artifactId>hadoop-rpc</artifactId>
  <version>1</version>
  <properties>
    <!-- e2e/versions.env sets it. -->
    <hadoop.version>3.4.3</hadoop.version>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <rpc.target>${project.basedir}/target</rpc.target>
    <!-- Hosts of the servers, separated by commas. The last one is an observer. -->
    <rpc.servers></rpc.servers>
    <!-- The program that starts, kills, pauses and resumes one of them. -->
    <rpc.server></rpc.server>
    <!-- The number of DataNodes. Without them, tests that need contents are skipped. -->
    <rpc.datanodes>0</rpc.datanodes>
    <!-- The program that starts and kills one of them. -->
    <rpc.datanode></rpc.datanode>
    <!-- metactl, configured by the environment. -->
    <rpc.metactl></rpc.metactl>
    <!-- A directory for files of the tests. -->
    <rpc.work>${rpc.target}</rpc.work>
    <!-- Timeout of all test classes together, in seconds. -->
    <rpc.timeout>420</rpc.timeout>
    <!-- The superuser, who runs the tests. -->
    <rpc.user>hdfs</rpc.user>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-common</artifactId>
      <version>${hadoop.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-common</artifactId>
      <version>${hadoop.version}</version>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-hdfs-client</artifactId>
      <version>${hadoop.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-hdfs</artifactId>
      <version>${hadoop.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-hdfs</artifactId>
      <version>${hadoop.version}</version>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
    <!-- Libraries that Hadoop's tests use. -->
    <dependency>
      <groupId>junit</groupId>
      <artifactId>junit</artifactId>
      <version>4.13.2</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.assertj</groupId>
      <artifactId>assertj-core</artifactId>
      <version>3.12.2</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.mockito</groupId>
      <artifactId>mockito-core</artifactId>
      <version>5.14.2</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
  <build>
    <directory>${rpc.target}</directory>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.3.1</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.13.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.2.5</version>
        <configuration>
          <!-- All tests share the servers, and some stop them. -->
          <forkCount>1</forkCount>
          <reuseForks>true</reuseForks>
          <testFailureIgnore>true</testFailureIgnore>
          <redirectTestOutputToFile>true</redirectTestOutputToFile>
          <trimStackTrace>true</trimStackTrace>
          <forkedProcessTimeoutInSeconds>${rpc.timeout}</forkedProcessTimeoutInSeconds>
          <runOrder>alphabetical</runOrder>
          <argLine>-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xmx768m</argLine>
          <environmentVariables>
            <HADOOP_USER_NAME>${rpc.user}</HADOOP_USER_NAME>
          </environmentVariables>
          <systemPropertyVariables>
            <rpc.servers>${rpc.servers}</rpc.servers>
            <rpc.server>${rpc.server}</rpc.server>
            <rpc.datanodes>${rpc.datanodes}</rpc.datanodes>
            <rpc.datanode>${rpc.datanode}</rpc.datanode>
            <rpc.metactl>${rpc.metactl}</rpc.metactl>
            <rpc.work>${rpc.work}</rpc.work>
          </systemPropertyVariables>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
