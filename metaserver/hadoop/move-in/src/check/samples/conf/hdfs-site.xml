<?xml version="1.0" encoding="UTF-8"?>
<configuration>
  <property name="dfs.nameservices" value="prod"/>
  <property name="dfs.ha.namenodes.prod" value="nn1,nn2"/>
  <property name="dfs.namenode.rpc-address.prod.nn1" value="nn-1.example.com:8020"/>
  <property name="dfs.namenode.rpc-address.prod.nn2" value="nn-2.example.com:8020"/>
  <property name="dfs.namenode.name.dir" value="file:///data/name"/>
  <property name="dfs.namenode.keytab.file" value="/etc/nn.keytab"/>
  <property name="dfs.namenode.shared.edits.dir" value="qjournal://jn-1;jn-2;jn-3/prod"/>
  <property name="dfs.namenode.kerberos.principal.prod.nn1" value="nn/nn-1.example.com@${realm}"/>
  <property name="dfs.namenode.kerberos.principal.prod.nn2" value="nn/nn-2.example.com@${realm}"/>
  <property name="dfs.datanode.kerberos.principal" value="dn/_HOST@${realm}"/>
  <property name="dfs.block.access.token.enable" value="true"/>
  <property name="dfs.block.access.token.lifetime" value="300"/>
  <property name="dfs.namenode.delegation.token.max-lifetime" value="1209600000"/>
  <property name="dfs.data.transfer.protection" value="privacy"/>
  <property name="dfs.http.policy" value="HTTPS_ONLY"/>
  <property name="dfs.block.size" value="256m"/>
  <property name="dfs.replication" value="2"/>
  <property name="dfs.permissions.superusergroup" value="admins"/>
  <property name="dfs.namenode.accesstime.precision" value="0"/>
  <property name="dfs.namenode.fs-limits.max-directory-items" value="3000000"/>
  <property name="dfs.namenode.heartbeat.recheck-interval" value="60000"/>
  <property name="dfs.namenode.acls.enabled" value="true"/>
  <property name="dfs.namenode.handler.count" value="200"/>
  <property name="dfs.datanode.data.dir" value="/data/1,/data/2"/>
  <property name="com.example.password" value="top-secret"/>
</configuration>
