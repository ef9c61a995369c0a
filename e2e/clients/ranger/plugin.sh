# Ranger's plugin for a NameNode, and a stub of the admin server. Sourced after move-in/hdfs.sh.
# shellcheck shell=bash

RANGER_SERVICE=test_hdfs
# The stub serves policies.json and roles.json from here. The plugin's cache is in cache/.
RANGER_DIR=$WORK/ranger
# The entry of a NameNode's hdfs-site.xml that turns the plugin on.
RANGER_SITE=dfs.namenode.inode.attributes.provider.class
RANGER_SITE+='=org.apache.ranger.authorization.hadoop.RangerHdfsAuthorizer'

# ranger_classpath: prints the HADOOP_CLASSPATH of a NameNode with the plugin.
ranger_classpath() { echo "$("$E2E/clients/jars" ranger)/*"; }

# start_ranger_admin HOST: starts the stub as the daemon ranger-admin, and sets RANGER_URL.
start_ranger_admin() {
  RANGER_URL=http://$1:6080
  mkdir -p "$RANGER_DIR/cache"
  daemon ranger-admin python3 "$E2E/clients/ranger/admin.py" "$1" 6080 "$RANGER_DIR" 7>&-
  must "the stub of Ranger's admin server answers" wait_for 60 "the stub" \
    curl -fsS --noproxy '*' "$RANGER_URL/service/roles/download/$RANGER_SERVICE"
}

# configure_ranger_plugin DIRECTORY [MILLISECONDS]: writes the plugin's files into the configuration
# of a NameNode. The plugin asks the stub at this interval, by default once a second.
configure_ranger_plugin() {
  as_xml xasecure.add-hadoop-authorization=true "ranger.plugin.hdfs.service.name=$RANGER_SERVICE" \
    ranger.plugin.hdfs.policy.{rest.url="$RANGER_URL",cache.dir="$RANGER_DIR/cache"} \
    "ranger.plugin.hdfs.policy.pollIntervalMs=${2:-1000}" >"$1/ranger-hdfs-security.xml"
  as_xml xasecure.audit.is.enabled=false >"$1/ranger-hdfs-audit.xml"
}
