# For metactl init --settings.
accessTimePrecisionMs: 0
defaultBlockSize: 268435456
defaultReplication: 2
emptyTrash: true
groups:
  etl:
  - etl
  - staff
inlineLimit: 0
maxDirectoryItems: 3000000
minBlockSize: 1048576
moveIn: true
nameservice: prod
permissionsEnabled: true
proxyUsers:
  hive:
    groups:
    - '*'
    hosts:
    - 10.1.0.0/16
    - hive.example.com
    users: []
supergroup: admins
superuser: hdfs
trashIntervalMinutes: 1440
