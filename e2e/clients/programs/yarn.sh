# A ResourceManager and a NodeManager on loopback. Sourced by `run`.
# shellcheck shell=bash

# configure_yarn: sets only addresses, paths, and what MapReduce needs on any cluster.
configure_yarn() {
  local host=${HOSTS%%,*} setting settings
  YARN_HOST=${host%.*}.20
  settings=(
    yarn.{resource,node}manager.{hostname,bind-host}"=$YARN_HOST" mapreduce.shuffle.port=0
    yarn.nodemanager.aux-services=mapreduce_shuffle mapreduce.framework.name=yarn
    yarn.nodemanager.log-dirs="$WORK/containers" mapreduce.application.classpath="$CLASSPATH"
    yarn.nodemanager.disk-health-checker.enable=false
    yarn.scheduler.capacity.root.{queues=default,default.capacity=100}
  )
  {
    echo '<configuration>'
    for setting in "${settings[@]}"; do
      echo "<property><name>${setting%%=*}</name><value>${setting#*=}</value></property>"
    done
    echo '</configuration>'
  } | tee "$WORK"/{yarn-site,capacity-scheduler}.xml >"$WORK/mapred-site.xml"
}

start_yarn() {
  local name java
  configure_yarn
  # For the containers. On Java 25, threads of MapReduce 3.5.0 lose the user of their job.
  java=$(old_java)
  local -x JAVA_HOME=${java%/bin/java}
  for name in ResourceManager NodeManager; do
    daemon "$name" java "${JAVA_OPTIONS[@]}" --add-opens=java.base/java.lang=ALL-UNNAMED \
      "org.apache.hadoop.yarn.server.${name,,}.$name"
  done
  wait_for 180 "the NodeManager" mentions RUNNING curl -sS --noproxy '*' --max-time 10 \
    "http://$YARN_HOST:8088/ws/v1/cluster/nodes"
}

stop_yarn() {
  stop_daemon NodeManager 20
  stop_daemon ResourceManager
}

terasort() {
  local examples=org.apache.hadoop.examples.terasort
  run_java "$examples.TeraGen" 200000 /tera/in
  run_java "$examples.TeraSort" /tera/in /tera/out
  hadoop fs -cat '/tera/in/part-*' | records | LC_ALL=C sort >"$WORK/sorted"
  equal "$(wc -l <"$WORK/sorted")" 200000
  hadoop fs -cat '/tera/out/part-*' | records | cmp - "$WORK/sorted"
}
records() { basenc --base16 --wrap 200; }

distcp() {
  run_java org.apache.hadoop.tools.DistCp /tera/out /copy
  hadoop fs -cat '/copy/part-*' | records | cmp - "$WORK/sorted"
}
