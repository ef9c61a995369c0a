<configuration>
  <!-- The tests use tiny blocks. -->
  <property><name>dfs.namenode.fs-limits.min-block-size</name><value>0</value></property>
  <!-- These shorten waits. -->
  <property><name>dfs.heartbeat.interval</name><value>1</value></property>
  <property><name>ipc.client.connect.retry.interval</name><value>250</value></property>
  <property><name>ipc.client.connect.max.retries</name><value>40</value></property>
  <property><name>hadoop.tmp.dir</name><value>${java.io.tmpdir}/hadoop</value></property>
</configuration>
