# For kubectl apply.
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: prod
spec:
  accessTimePrecisionMilliseconds: 0
  defaults:
    blockSizeBytes: 268435456
    replication: 2
  emptyTrash: true
  external:
    adminApi: true
    type: NodePort
  limits:
    inlineLimitBytes: 0
    maxDirectoryItems: 3000000
    minBlockSizeBytes: 1048576
  moveIn: true
  nameservice: prod
  permissions:
    enabled: true
    proxyUsers:
    - groups:
      - '*'
      hosts:
      - 10.1.0.0/16
      - hive.example.com
      name: hive
    supergroup: admins
    superuser: hdfs
    users:
    - groups:
      - etl
      - staff
      name: etl
  resources:
    limits:
      memory: 4Gi
    requests:
      cpu: '1'
      memory: 4Gi
  security:
    allowSignedAdminCalls: false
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
      keytabSecret:
        name: prod-keytab
      krb5Conf: |
        [libdefaults]
        default_realm = EXAMPLE.COM
      principal: nn/_HOST@EXAMPLE.COM
    ldap:
      baseDn: ou=people,dc=example,dc=com
      bindDn: cn=hdfs,dc=example,dc=com
      bindPasswordSecret:
        name: prod-ldap
      caSecret:
        name: prod-ldap
      cacheSeconds: 600
      groupBaseDn: ou=groups,dc=example,dc=com
      groupFilter: (&(objectClass=group)(member={dn}))
      groupHierarchyLevels: 1
      groupNameAttribute: cn
      url: ldaps://dc1:636,ldaps://dc2:636
      userFilter: (&(objectClass=user)(sAMAccountName={user}))
    protection:
    - privacy
    - authentication
    tls:
      httpsOnly: true
    tokens:
      maxLifetimeSeconds: 1209600
  storage:
    size: 20Gi
  trashIntervalMinutes: 1440
