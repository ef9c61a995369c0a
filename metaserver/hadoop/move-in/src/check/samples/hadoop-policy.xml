<configuration>
  <property><name>security.client.protocol.acl</name><value>*</value></property>
</configuration>
