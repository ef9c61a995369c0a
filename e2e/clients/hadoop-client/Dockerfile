# A Hadoop client for the tests on Kubernetes: a Java runtime, the client's jars from Maven
# Central and a small `hadoop` command. e2e/cluster/hadoop.sh makes the build context.
FROM debian:bookworm-slim
# Hadoop needs the name of the current user.
RUN useradd --uid 65532 --create-home hadoop
COPY java/ /opt/java/
COPY lib/ /opt/hadoop/lib/
COPY classes.list /tmp/
# The archive of loaded classes is valid only for this class path and these files. Otherwise, Java
# ignores it. It cannot have classes of signed jars; -Xlog:disable hides the warnings about them.
RUN ls /opt/hadoop/lib/*.jar | paste -s -d : >/opt/hadoop/classpath && \
    /opt/java/bin/java -Xshare:dump -Xlog:disable -XX:+UseSerialGC \
      -XX:SharedClassListFile=/tmp/classes.list -XX:SharedArchiveFile=/opt/hadoop/classes.jsa \
      -cp "$(cat /opt/hadoop/classpath)" && \
    rm /tmp/classes.list
COPY hadoop /usr/local/bin/hadoop
COPY hadoop /usr/local/bin/hdfs
COPY log4j.properties /opt/hadoop/etc/
# A DataNode needs the directories of its web pages, which the jars lack.
RUN mkdir -p /opt/hadoop/etc/webapps/datanode /opt/hadoop/etc/webapps/static
ENV PATH=/opt/java/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    HADOOP_CONF_DIR=/etc/hadoop/conf
USER 65532:65532
CMD ["sleep", "infinity"]
