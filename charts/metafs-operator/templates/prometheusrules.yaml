{{- if .Values.prometheusRules.enabled }}
{{- $runbooks := .Values.prometheusRules.runbookUrl | trimSuffix "/" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "metafs-operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "metafs-operator.labels" . | nindent 4 }}
    {{- with .Values.prometheusRules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    # Prometheus scrapes port 9872 of the servers, and adds the labels namespace and pod.
    # The PodMonitors add metafs_cluster and metafs_component.
    - name: metafs-servers
      rules:
        # Servers that are down have only "up". Only the operator knows a cluster without pods.
        - alert: MetafsNoLeader
          expr: >-
            count by (namespace, metafs_cluster) (metafs_raft_is_leader or up{metafs_component="server"}
            or label_replace(metafs_operator_cluster_ready{metafs_component="operator"} == 0, "metafs_cluster", "$1", "name", "(.+)"))
            unless on (namespace, metafs_cluster) metafs_raft_is_leader == 1
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: A cluster has no leader
            description: {{ "{{ $labels.metafs_cluster }} in {{ $labels.namespace }}: no server reports that it leads, so clients wait." | quote }}
            runbook_url: {{ printf "%s/no-leader.md" $runbooks | quote }}
        - alert: MetafsServerNotReady
          expr: metafs_ready == 0 or up{metafs_component="server"} == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A server is not ready
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the server is not ready, or Prometheus cannot reach it." | quote }}
            runbook_url: {{ printf "%s/not-ready.md" $runbooks | quote }}
        - alert: MetafsMemberUnreachable
          expr: metafs_raft_follower_reachable == 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A member does not answer the leader
            description: {{ "{{ $labels.member }} in {{ $labels.namespace }}: the leader gets no answer from this member." | quote }}
            runbook_url: {{ printf "%s/member-behind.md" $runbooks | quote }}
        - alert: MetafsMemberBehind
          expr: metafs_raft_follower_lag > 10000 and metafs_raft_follower_reachable == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A member is behind the leader
            description: {{ "{{ $labels.member }} in {{ $labels.namespace }}: the member lacks {{ $value }} log entries." | quote }}
            runbook_url: {{ printf "%s/member-behind.md" $runbooks | quote }}
        - alert: MetafsSlowDisk
          expr: >-
            histogram_quantile(0.9, rate(metafs_raft_log_sync_seconds_bucket[5m])) > 0.1
            or metafs_rocksdb_write_stopped == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The disk of a server is slow
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: a tenth of the writes to the log take more than 100 ms, or RocksDB has stopped writes." | quote }}
            runbook_url: {{ printf "%s/slow-disk.md" $runbooks | quote }}
        - alert: MetafsDiskFillingUp
          expr: metafs_volume_free_bytes < 0.2 * metafs_volume_size_bytes
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The volume of a server is filling up
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: less than 20% of the volume is free." | quote }}
            runbook_url: {{ printf "%s/disk-full.md" $runbooks | quote }}
        # The second limit is the space that a stopped server needs to start again.
        - alert: MetafsDiskFull
          expr: >-
            metafs_volume_free_bytes < 0.03 * metafs_volume_size_bytes
            or metafs_volume_free_bytes < clamp_max(0.2 * metafs_volume_size_bytes, 192 * 1024 * 1024)
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The volume of a server is full
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the volume is so full that the server has stopped, or will stop soon." | quote }}
            runbook_url: {{ printf "%s/disk-full.md" $runbooks | quote }}
        - alert: MetafsCertificateExpiring
          expr: metafs_tls_expiry_timestamp_seconds - time() < 7 * 24 * 3600
          for: 10m
          labels:
            severity: critical
          annotations:
            summary: The certificate of a server expires
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the certificate of the {{ $labels.certificate }} expires within seven days. Then the members cannot connect to each other." | quote }}
            runbook_url: {{ printf "%s/certificate-expires.md" $runbooks | quote }}
        # Only Prometheus can tell that the clocks of all servers are wrong alike.
        - alert: MetafsClockWrong
          expr: >-
            abs(metafs_clock_ahead_seconds) > 300
            or abs(metafs_clock_timestamp_seconds - timestamp(metafs_clock_timestamp_seconds)) > 300
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: The clock of a server is wrong
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the clock differs by {{ $value | humanizeDuration }} from the cluster time or from the clock of Prometheus." | quote }}
            runbook_url: {{ printf "%s/clock.md" $runbooks | quote }}
        - alert: MetafsStoreDamaged
          expr: metafs_store_damaged == 1
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The volume of a server is damaged
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the rows or the log are damaged, and the cluster has not replaced the server yet. metactl status says why. If no quorum of intact servers is left, keep all volumes, and restore the backup into a new cluster." | quote }}
            runbook_url: {{ printf "%s/store-damaged.md" $runbooks | quote }}
        - alert: MetafsFilesSetAside
          expr: metafs_set_aside_bytes > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A server has set its former files aside
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the server started again with a fresh copy. Check its disk, and delete the former files when you no longer need them." | quote }}
            runbook_url: {{ printf "%s/store-damaged.md" $runbooks | quote }}
        - alert: MetafsKeptSpaceNeeded
          expr: >-
            metafs_undelete_kept_space_bytes and metafs_undelete_kept_deletions > 0 and (
            metafs_volume_free_bytes < 0.2 * metafs_volume_size_bytes
            or metafs_datanodes_remaining_bytes < 0.2 * metafs_datanodes_capacity_bytes and metafs_raft_is_leader == 1)
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Disks fill up while deleted files are kept
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: less than 20% of the volume or of the DataNodes is free, and undelete keeps {{ $value | humanize1024 }}B. Only you release that early." | quote }}
            runbook_url: {{ printf "%s/kept-space.md" $runbooks | quote }}
    # This group is about the backup in any store.
    - name: metafs-tablestore
      rules:
        - alert: MetafsNotSynced
          expr: ({{ include "metafs-operator.ofLeader" (list $ `1 - metafs_upload_synced` "2m") }}) == 1
          for: {{ .Values.prometheusRules.notSyncedFor }}
          labels:
            severity: warning
          annotations:
            summary: The backup is not up to date
            description: {{ printf "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: the backup has been behind for %s. A restore would lose the newest changes." .Values.prometheusRules.notSyncedFor | quote }}
            runbook_url: {{ printf "%s/not-synced.md" $runbooks | quote }}
        # Large blocks take seconds to upload, so a busy cluster is rarely synced. Their age counts.
        - alert: MetafsBlocksNotSynced
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_block_backup_lag_seconds * metafs_block_backup_enabled` "2m") }}) > 600
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The block backup is behind
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: a block has waited {{ $value | humanizeDuration }} for its upload. It would be lost with its DataNodes." | quote }}
            runbook_url: {{ printf "%s/block-backup.md" $runbooks | quote }}
        - alert: MetafsCompleteTimeBehind
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_block_backup_complete_age_seconds and ignoring (reason) metafs_health_problems{reason="CompleteTimeBehind"} > 0` "2m") }}) >= 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: There is no recent time as of which all files can be restored
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: the backup has had no new complete time for {{ $value | humanizeDuration }}, or has withdrawn it. The status names the files." | quote }}
            runbook_url: {{ printf "%s/block-backup.md" $runbooks | quote }}
        # Only the leader has these metrics. The range bridges a failover, which would restart the hour.
        - alert: MetafsBackupNotVerified
          expr: >-
            count by (namespace, metafs_cluster) (count_over_time((
            (time() - metafs_backup_verified_timestamp_seconds > 2 * metafs_backup_verify_interval_seconds
            or metafs_backup_verified_timestamp_seconds == 0) and metafs_backup_verify_interval_seconds > 0
            )[3m:1m]))
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: The backup is not verified
            description: {{ "{{ $labels.metafs_cluster }} in {{ $labels.namespace }}: no verification has succeeded within two intervals, or none at all. Nothing proves that the backup can be restored." | quote }}
            runbook_url: {{ printf "%s/not-verified.md" $runbooks | quote }}
        - alert: MetafsBackupDamaged
          expr: metafs_backup_damaged == 1 or metafs_block_backup_damaged_blocks > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The backup is damaged
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: a part of the backup is missing or changed. A restore may fail until the leader has replaced that part." | quote }}
            runbook_url: {{ printf "%s/backup-damaged.md" $runbooks | quote }}
        - alert: MetafsRecoveryFailed
          expr: metafs_recovery_state{state="Failed"} == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A restore failed
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the backup could not be read, or the restored namespace differs from it. The cluster serves no clients." | quote }}
            runbook_url: {{ printf "%s/recovery-failed.md" $runbooks | quote }}
        - alert: MetafsRemoteFenced
          expr: metafs_upload_fenced == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Another cluster has taken over the backup
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the backup has stopped, because another cluster owns it." | quote }}
            runbook_url: {{ printf "%s/fenced.md" $runbooks | quote }}
        - alert: MetafsBackupExists
          expr: metafs_upload_backup_exists == 1
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: The store holds a backup that is not replaced
            description: {{ "{{ $labels.pod }} in {{ $labels.namespace }}: the backup does not start, because another cluster has one with this prefix. A new cluster serves no client meanwhile." | quote }}
            runbook_url: {{ printf "%s/backup-exists.md" $runbooks | quote }}
    # Only the leader has metafs_blocks_*, and a new one only after it has checked all blocks.
    - name: metafs-datanodes
      rules:
        - alert: MetafsBlocksMissing
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_missing` "10m") }}) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Blocks are missing
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} blocks have no replica on a live DataNode, so their files cannot be read." | quote }}
            runbook_url: {{ printf "%s/blocks.md" $runbooks | quote }}
        - alert: MetafsBlocksCorrupt
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_corrupt` "10m") }}) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: Replicas are damaged
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} blocks have a damaged replica." | quote }}
            runbook_url: {{ printf "%s/blocks.md" $runbooks | quote }}
        - alert: MetafsBlocksUnderReplicated
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_under_replicated` "10m") }}) > 0
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: Blocks have too few replicas
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} blocks are under-replicated." | quote }}
            runbook_url: {{ printf "%s/blocks.md" $runbooks | quote }}
        - alert: MetafsDecommissionSlow
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_datanodes{state="decommissioning"} and ignoring (state) metafs_raft_is_leader == 1` "2m") }}) > 0
          for: 6h
          labels:
            severity: warning
          annotations:
            summary: Decommissioning does not end
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} DataNodes are still decommissioning." | quote }}
            runbook_url: {{ printf "%s/blocks.md" $runbooks | quote }}
        - alert: MetafsDataNodeDead
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_datanodes{state="dead"} and ignoring (state) metafs_raft_is_leader == 1` "2m") }}) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A DataNode is dead
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} DataNodes send no heartbeats." | quote }}
            runbook_url: {{ printf "%s/datanode-dead.md" $runbooks | quote }}
        - alert: MetafsDataNodeDiskFailed
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_datanodes_failed_volumes and metafs_raft_is_leader == 1` "2m") }}) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A disk of a DataNode has failed
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} disks of running DataNodes have failed." | quote }}
            runbook_url: {{ printf "%s/datanode-dead.md" $runbooks | quote }}
        - alert: MetafsDataNodesFull
          expr: ({{ include "metafs-operator.ofLeader" (list $ `(metafs_datanodes_least_free_ratio or metafs_datanodes_remaining_bytes / metafs_datanodes_capacity_bytes) and metafs_raft_is_leader == 1` "2m") }}) < 0.15
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The DataNodes are nearly full
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: less than 15% of the space on the DataNodes, or of the type DISK or ARCHIVE, is free." | quote }}
            runbook_url: {{ printf "%s/datanodes-full.md" $runbooks | quote }}
        - alert: MetafsDeletingAheadOfBackup
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_deleting_ahead_of_backup` "10m") }}) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Blocks of the backup are deleted
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: the backup lags and the DataNodes are nearly full. A restore would bring back removed files without their data." | quote }}
            runbook_url: {{ printf "%s/datanodes-full.md" $runbooks | quote }}
        - alert: MetafsOrphanedBlocks
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_orphaned` "10m") }}) > 0
          for: 1h
          labels:
            severity: info
          annotations:
            summary: A restore left blocks without files
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: the former cluster wrote {{ $value }} blocks after its last backup." | quote }}
            runbook_url: {{ printf "%s/unknown-blocks.md" $runbooks | quote }}
        - alert: MetafsBlocksFromFuture
          expr: ({{ include "metafs-operator.ofLeader" (list $ `metafs_blocks_from_future` "10m") }}) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Blocks are newer than the namespace
            description: {{ "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: {{ $value }} blocks are newer than the namespace, so no replica is deleted." | quote }}
            runbook_url: {{ printf "%s/unknown-blocks.md" $runbooks | quote }}
    # Each critical problem and each warning of the verdict has an alert with its name. These have
    # no other metric.
    - name: metafs-verdict
      rules:
        {{- range list
          (list "RestoredFilesLost" "critical" "5m" "blocks" "Restored files have lost blocks")
          (list "RestoredFilesSuspect" "critical" "5m" "blocks" "Restored files may have wrong bytes")
          (list "AuthenticationDiffers" "critical" "5m" "security-problem" "The members do not authenticate alike")
          (list "UsersLockedOut" "critical" "2m" "security-problem" "Ranger lets only superusers use files")
          (list "RangerTagsOld" "critical" "2m" "security-problem" "The tags of Ranger are missing or outdated")
          (list "AwaitingDataNodes" "warning" "2m" "blocks" "Clients wait for DataNodes after a start")
          (list "BackupUnusable" "critical" "1m" "not-synced" "The store holds no usable backup")
          (list "RecoveryHeldUp" "warning" "10m" "recovery-failed" "An error holds a restore up")
          (list "BackupFailing" "warning" "10m" "not-synced" "The store of the backup is full, down or refuses requests")
          (list "BackupUnreadable" "warning" "30m" "not-verified" "The verification cannot read the backup")
          (list "SecurityProblem" "warning" "5m" "security-problem" "A server reports a problem with security")
          (list "TooManyConnections" "warning" "10m" "connections" "A server is at its limit of connections")
          (list "SafeMode" "warning" "30m" "safe-mode" "Safe mode rejects all changes")
          (list "StoredBlocksUnreadable" "critical" "1m" "block-backup" "Blocks are only in a store that fails")
          (list "BlockTransferFailing" "warning" "10m" "block-backup" "The block backup cannot read or write replicas")
          (list "FilesNotBackedUp" "warning" "10m" "block-backup" "Some files cannot be backed up")
          (list "BlocksBorrowed" "warning" "60m" "block-backup" "Blocks depend on another backup or a former store")
          (list "FollowingStopped" "warning" "15m" "following-stopped" "The edits of the HDFS that moves in do not arrive")
          (list "NameNodeRunning" "critical" "1m" "namenode-running" "A NameNode runs again after the takeover")
          (list "ZoneKeyMissing" "critical" "5m" "kms" "The KMS lacks the key of an encryption zone")
          (list "KmsFailing" "warning" "5m" "kms" "The KMS gives no keys for new files")
          (list "SnapshotScheduleFailing" "warning" "15m" "snapshot-schedule" "A snapshot schedule fails or is overdue")
          (list "UserLimitExceeded" "warning" "15m" "user-limit" "A user or a directory is above its limit")
          (list "Draining" "warning" "30m" "draining" "A drain rejects all changes")
          (list "DataNodeLimitExceeded" "warning" "15m" "datanode-dead" "There are too many DataNodes or disks")
          (list "HostFilesFailing" "warning" "15m" "datanode-dead" "A host file or the topology does not work")
          (list "ErasureCodingTooWide" "warning" "15m" "blocks" "An erasure coding policy needs more DataNodes or racks")
          (list "DataNodeStale" "warning" "15m" "datanode-dead" "A DataNode sends no heartbeats") }}
        - alert: Metafs{{ index . 0 }}
          expr: ({{ include "metafs-operator.ofLeader" (list $ (printf `metafs_health_problems{reason=%q}` (index . 0)) "2m") }}) > 0
          for: {{ index . 2 }}
          labels:
            severity: {{ index . 1 }}
          annotations:
            summary: {{ index . 4 }}
            description: {{ printf "{{ or $labels.pod $labels.metafs_cluster }} in {{ $labels.namespace }}: %s. metactl status has the details." (index . 4) | quote }}
            runbook_url: {{ printf "%s/%s.md" $runbooks (index . 3) | quote }}
        {{- end }}
    - name: metafs-operator
      rules:
        {{- $leading := printf "metafs_operator_leading{namespace=%q}" .Release.Namespace }}
        # Without the PodMonitor, Prometheus may never have scraped the operator.
        - alert: MetafsOperatorAbsent
          expr: >-
            absent({{ $leading }} == 1)
            {{- if not (.Values.podMonitor).enabled }} and on () count_over_time({{ $leading }}[7d]){{ end }}
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: No operator is running
            description: {{ "No operator is elected, or Prometheus cannot reach it. Nothing heals the clusters, their status is outdated, and the Service NAME-active does not follow a failover." | quote }}
            runbook_url: {{ printf "%s/operator.md" $runbooks | quote }}
        # A reconcile that keeps failing does so at least every four minutes.
        - alert: MetafsOperatorStalled
          expr: >-
            sum by (job, instance, pod) (increase(metafs_operator_passes_total{result="error"}[5m])) > 0
            or count by (job, instance, pod) (metafs_operator_cluster_ready == 1)
            unless sum by (job, instance, pod) (increase(metafs_operator_passes_total[15m])) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The operator does not finish its work
            description: {{ "{{ $labels.pod }}: reconciles keep failing, or none ends. The status of a cluster may be outdated. The log of the operator names the cause." | quote }}
            runbook_url: {{ printf "%s/operator.md" $runbooks | quote }}
        - alert: MetafsStalled
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="Stalled"}) == 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The operator needs a manual action
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: the spec is not in force. status.health of the MetadataCluster says why." | quote }}
            runbook_url: {{ printf "%s/operator.md" $runbooks | quote }}
        - alert: MetafsNotAsDeclared
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="NotAsDeclared"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: A cluster is not as declared
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: the spec is not in force. status.health of the MetadataCluster says why." | quote }}
            runbook_url: {{ printf "%s/operator.md" $runbooks | quote }}
        - alert: MetafsNotSpread
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="NotSpread"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: The voters share a node
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: one Kubernetes node runs a majority of the voters. status.health of the MetadataCluster says what to do." | quote }}
            runbook_url: {{ printf "%s/manifest.md" $runbooks | quote }}
        - alert: MetafsNotInManifest
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="NotInManifest"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: A manifest omits a value that is in force
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: a value is in force that the manifest does not state. status.health of the MetadataCluster says what to do." | quote }}
            runbook_url: {{ printf "%s/manifest.md" $runbooks | quote }}
        - alert: MetafsBackupModeMissing
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="BackupModeMissing"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: A configured backup has no mode
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: the backup is off, because the manifest has no mode. status.health of the MetadataCluster says what to do." | quote }}
            runbook_url: {{ printf "%s/manifest.md" $runbooks | quote }}
        - alert: MetafsRestoredWithoutAuthentication
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="RestoredWithoutAuthentication"}) == 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A secure cluster was restored without authentication
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: the restore has lost the authentication. status.health of the MetadataCluster says what to do." | quote }}
            runbook_url: {{ printf "%s/manifest.md" $runbooks | quote }}
        - alert: MetafsSpecWarning
          expr: max without (pod, instance) (metafs_operator_cluster_problem{reason="SpecWarning"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: A spec has a harmful value
            description: {{ "{{ $labels.name }} in {{ $labels.namespace }}: a value of the spec is harmful. status.health of the MetadataCluster says why." | quote }}
            runbook_url: {{ printf "%s/operator.md" $runbooks | quote }}
{{- end }}
