<?xml version="1.0" encoding="UTF-8"?>
<!-- An HDFS with HA, Kerberos and LDAP. The files in the directory above are its translation. -->
<configuration>
  <property name="fs.defaultFS" value="hdfs://prod"/>
  <property name="realm" value="EXAMPLE.COM"/>
  <property name="fs.trash.interval" value="1440"/>
  <property name="fs.s3a.secret.key" value="top-secret"/>
  <property name="ha.zookeeper.quorum" value="zk-1:2181"/>
  <property name="hadoop.security.authentication" value="kerberos"/>
  <property name="hadoop.security.authorization" value="true"/>
  <property name="hadoop.rpc.protection" value="privacy, AUTHENTICATION"/>
  <property>
    <name>hadoop.security.auth_to_local</name>
    <value>
      RULE:[2:$1@$0]([nd]n@EXAMPLE\.COM)s/.*/hdfs/
      DEFAULT
    </value>
  </property>
  <property name="hadoop.proxyuser.hive.hosts" value="10.1.0.0/16,hive.example.com"/>
  <property name="hadoop.proxyuser.hive.groups" value="*"/>
  <property name="hadoop.proxyuser.idle.users" value="*"/>
  <property name="hadoop.user.group.static.mapping.overrides" value="dr.who=;etl=etl,staff"/>
  <property name="hadoop.security.group.mapping" value="org.apache.hadoop.security.LdapGroupsMapping"/>
  <property name="hadoop.security.group.mapping.ldap.url"
            value="ldaps://dc1:636/dc=example,dc=com,ldaps://dc2:636/dc=example,dc=com"/>
  <property name="hadoop.security.group.mapping.ldap.base" value="ou=people"/>
  <property name="hadoop.security.group.mapping.ldap.groupbase" value="ou=groups"/>
  <property name="hadoop.security.group.mapping.ldap.bind.user" value="cn=hdfs,dc=example,dc=com"/>
  <property name="hadoop.security.group.mapping.ldap.bind.password" value="top-secret"/>
  <property name="hadoop.security.group.mapping.ldap.search.group.hierarchy.levels" value="1"/>
  <property name="hadoop.security.groups.cache.secs" value="600"/>
</configuration>
