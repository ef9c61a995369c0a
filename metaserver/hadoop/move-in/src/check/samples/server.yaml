# For metaserver --config. Each server needs 4 GiB of memory, and 20 GiB in dataDir.
advertise: '{name}'
dataDir: data/{name}
keyFile: key
security:
  blockTokens:
    lifetimeSeconds: 18000
  dataTransferProtection:
  - privacy
  encryptDataTransfer: false
  kerberos:
    authToLocal:
    - RULE:[2:$1@$0]([nd]n@EXAMPLE\.COM)s/.*/hdfs/
    - DEFAULT
    dataNodePrincipals:
    - dn/*@EXAMPLE.COM
    keytab: '{name}.keytab'
    principal: nn/_HOST@EXAMPLE.COM
  ldap:
    baseDn: ou=people,dc=example,dc=com
    bindDn: cn=hdfs,dc=example,dc=com
    bindPasswordFile: ldap-password
    caFile: ldap-ca.crt
    cacheSeconds: 600
    groupBaseDn: ou=groups,dc=example,dc=com
    groupFilter: (&(objectClass=group)(member={dn}))
    groupHierarchyLevels: 1
    groupNameAttribute: cn
    url: ldaps://dc1:636,ldaps://dc2:636
    userFilter: (&(objectClass=user)(sAMAccountName={user}))
  policyFile: hadoop-policy.xml
  protection:
  - privacy
  - authentication
  tls:
    caFile: tls/ca.crt
    certFile: tls/tls.crt
    httpsOnly: true
    keyFile: tls/tls.key
  tokens:
    maxLifetimeSeconds: 1209600
