# The alerts for standalone servers of metafs. Add this file to rule_files of Prometheus, and scrape
# port 9872 of the servers in a job named metafs. Tell several clusters apart by their jobs, or by a
# label metafs_cluster. Each runbook_url is a path in the archive of the release.
#
# manifests/check.sh --write generates this file from the chart.
groups:
  - name: metafs-servers
    rules:
      - alert: MetafsNoLeader
        expr: >-
          count by (job, namespace, metafs_cluster) (metafs_raft_is_leader or (up{job="metafs"} or up and on (job, instance) last_over_time(metafs_ready[7d])))
          unless on (job, namespace, metafs_cluster) metafs_raft_is_leader == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A cluster has no leader
          description: "{{ or $labels.metafs_cluster $labels.job }}: no server reports that it leads, so clients wait."
          runbook_url: "docs/runbooks/no-leader.md"
      - alert: MetafsServerNotReady
        expr: metafs_ready == 0 or (up{job="metafs"} or up and on (job, instance) last_over_time(metafs_ready[7d])) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A server is not ready
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the server is not ready, or Prometheus cannot reach it."
          runbook_url: "docs/runbooks/not-ready.md"
      - alert: MetafsMemberUnreachable
        expr: metafs_raft_follower_reachable == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member does not answer the leader
          description: "{{ $labels.member }} in {{ or $labels.metafs_cluster $labels.job }}: the leader gets no answer from this member."
          runbook_url: "docs/runbooks/member-behind.md"
      - alert: MetafsMemberBehind
        expr: metafs_raft_follower_lag > 10000 and metafs_raft_follower_reachable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is behind the leader
          description: "{{ $labels.member }} in {{ or $labels.metafs_cluster $labels.job }}: the member lacks {{ $value }} log entries."
          runbook_url: "docs/runbooks/member-behind.md"
      - alert: MetafsSlowDisk
        expr: >-
          histogram_quantile(0.9, rate(metafs_raft_log_sync_seconds_bucket[5m])) > 0.1
          or metafs_rocksdb_write_stopped == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of a server is slow
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: a tenth of the writes to the log take more than 100 ms, or RocksDB has stopped writes."
          runbook_url: "docs/runbooks/slow-disk.md"
      - alert: MetafsDiskFillingUp
        expr: metafs_volume_free_bytes < 0.2 * metafs_volume_size_bytes
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The volume of a server is filling up
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: less than 20% of the volume is free."
          runbook_url: "docs/runbooks/disk-full.md"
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
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the volume is so full that the server has stopped, or will stop soon."
          runbook_url: "docs/runbooks/disk-full.md"
      - alert: MetafsCertificateExpiring
        expr: metafs_tls_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The certificate of a server expires
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the certificate of the {{ $labels.certificate }} expires within seven days. Then the members cannot connect to each other."
          runbook_url: "docs/runbooks/certificate-expires.md"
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
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the clock differs by {{ $value | humanizeDuration }} from the cluster time or from the clock of Prometheus."
          runbook_url: "docs/runbooks/clock.md"
      - alert: MetafsStoreDamaged
        expr: metafs_store_damaged == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The volume of a server is damaged
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the rows or the log are damaged, and the cluster has not replaced the server yet. metactl status says why. If no quorum of intact servers is left, keep all volumes, and restore the backup into a new cluster."
          runbook_url: "docs/runbooks/store-damaged.md"
      - alert: MetafsFilesSetAside
        expr: metafs_set_aside_bytes > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server has set its former files aside
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the server started again with a fresh copy. Check its disk, and delete the former files when you no longer need them."
          runbook_url: "docs/runbooks/store-damaged.md"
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
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: less than 20% of the volume or of the DataNodes is free, and undelete keeps {{ $value | humanize1024 }}B. Only you release that early."
          runbook_url: "docs/runbooks/kept-space.md"
  # This group is about the backup in any store.
  - name: metafs-tablestore
    rules:
      - alert: MetafsNotSynced
        expr: (max without (pod, instance) (1 - metafs_upload_synced) or last_over_time((max without (pod, instance) (1 - metafs_upload_synced))[2m:30s])) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The backup is not up to date
          description: "{{ or $labels.metafs_cluster $labels.job }}: the backup has been behind for 10m. A restore would lose the newest changes."
          runbook_url: "docs/runbooks/not-synced.md"
      # Large blocks take seconds to upload, so a busy cluster is rarely synced. Their age counts.
      - alert: MetafsBlocksNotSynced
        expr: (max without (pod, instance) (metafs_block_backup_lag_seconds * metafs_block_backup_enabled) or last_over_time((max without (pod, instance) (metafs_block_backup_lag_seconds * metafs_block_backup_enabled))[2m:30s])) > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The block backup is behind
          description: "{{ or $labels.metafs_cluster $labels.job }}: a block has waited {{ $value | humanizeDuration }} for its upload. It would be lost with its DataNodes."
          runbook_url: "docs/runbooks/block-backup.md"
      - alert: MetafsCompleteTimeBehind
        expr: (max without (pod, instance) (metafs_block_backup_complete_age_seconds and ignoring (reason) metafs_health_problems{reason="CompleteTimeBehind"} > 0) or last_over_time((max without (pod, instance) (metafs_block_backup_complete_age_seconds and ignoring (reason) metafs_health_problems{reason="CompleteTimeBehind"} > 0))[2m:30s])) >= 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: There is no recent time as of which all files can be restored
          description: "{{ or $labels.metafs_cluster $labels.job }}: the backup has had no new complete time for {{ $value | humanizeDuration }}, or has withdrawn it. The status names the files."
          runbook_url: "docs/runbooks/block-backup.md"
      # Only the leader has these metrics. The range bridges a failover, which would restart the hour.
      - alert: MetafsBackupNotVerified
        expr: >-
          count by (job, namespace, metafs_cluster) (count_over_time((
          (time() - metafs_backup_verified_timestamp_seconds > 2 * metafs_backup_verify_interval_seconds
          or metafs_backup_verified_timestamp_seconds == 0) and metafs_backup_verify_interval_seconds > 0
          )[3m:1m]))
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The backup is not verified
          description: "{{ or $labels.metafs_cluster $labels.job }}: no verification has succeeded within two intervals, or none at all. Nothing proves that the backup can be restored."
          runbook_url: "docs/runbooks/not-verified.md"
      - alert: MetafsBackupDamaged
        expr: metafs_backup_damaged == 1 or metafs_block_backup_damaged_blocks > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The backup is damaged
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: a part of the backup is missing or changed. A restore may fail until the leader has replaced that part."
          runbook_url: "docs/runbooks/backup-damaged.md"
      - alert: MetafsRecoveryFailed
        expr: metafs_recovery_state{state="Failed"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A restore failed
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the backup could not be read, or the restored namespace differs from it. The cluster serves no clients."
          runbook_url: "docs/runbooks/recovery-failed.md"
      - alert: MetafsRemoteFenced
        expr: metafs_upload_fenced == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Another cluster has taken over the backup
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the backup has stopped, because another cluster owns it."
          runbook_url: "docs/runbooks/fenced.md"
      - alert: MetafsBackupExists
        expr: metafs_upload_backup_exists == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The store holds a backup that is not replaced
          description: "{{ $labels.instance }} in {{ or $labels.metafs_cluster $labels.job }}: the backup does not start, because another cluster has one with this prefix. A new cluster serves no client meanwhile."
          runbook_url: "docs/runbooks/backup-exists.md"
  # Only the leader has metafs_blocks_*, and a new one only after it has checked all blocks.
  - name: metafs-datanodes
    rules:
      - alert: MetafsBlocksMissing
        expr: (max without (pod, instance) (metafs_blocks_missing) or last_over_time((max without (pod, instance) (metafs_blocks_missing))[10m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Blocks are missing
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} blocks have no replica on a live DataNode, so their files cannot be read."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsBlocksCorrupt
        expr: (max without (pod, instance) (metafs_blocks_corrupt) or last_over_time((max without (pod, instance) (metafs_blocks_corrupt))[10m:30s])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Replicas are damaged
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} blocks have a damaged replica."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsBlocksUnderReplicated
        expr: (max without (pod, instance) (metafs_blocks_under_replicated) or last_over_time((max without (pod, instance) (metafs_blocks_under_replicated))[10m:30s])) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Blocks have too few replicas
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} blocks are under-replicated."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsDecommissionSlow
        expr: (max without (pod, instance) (metafs_datanodes{state="decommissioning"} and ignoring (state) metafs_raft_is_leader == 1) or last_over_time((max without (pod, instance) (metafs_datanodes{state="decommissioning"} and ignoring (state) metafs_raft_is_leader == 1))[2m:30s])) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: Decommissioning does not end
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} DataNodes are still decommissioning."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsDataNodeDead
        expr: (max without (pod, instance) (metafs_datanodes{state="dead"} and ignoring (state) metafs_raft_is_leader == 1) or last_over_time((max without (pod, instance) (metafs_datanodes{state="dead"} and ignoring (state) metafs_raft_is_leader == 1))[2m:30s])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A DataNode is dead
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} DataNodes send no heartbeats."
          runbook_url: "docs/runbooks/datanode-dead.md"
      - alert: MetafsDataNodeDiskFailed
        expr: (max without (pod, instance) (metafs_datanodes_failed_volumes and metafs_raft_is_leader == 1) or last_over_time((max without (pod, instance) (metafs_datanodes_failed_volumes and metafs_raft_is_leader == 1))[2m:30s])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A disk of a DataNode has failed
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} disks of running DataNodes have failed."
          runbook_url: "docs/runbooks/datanode-dead.md"
      - alert: MetafsDataNodesFull
        expr: (max without (pod, instance) ((metafs_datanodes_least_free_ratio or metafs_datanodes_remaining_bytes / metafs_datanodes_capacity_bytes) and metafs_raft_is_leader == 1) or last_over_time((max without (pod, instance) ((metafs_datanodes_least_free_ratio or metafs_datanodes_remaining_bytes / metafs_datanodes_capacity_bytes) and metafs_raft_is_leader == 1))[2m:30s])) < 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The DataNodes are nearly full
          description: "{{ or $labels.metafs_cluster $labels.job }}: less than 15% of the space on the DataNodes, or of the type DISK or ARCHIVE, is free."
          runbook_url: "docs/runbooks/datanodes-full.md"
      - alert: MetafsDeletingAheadOfBackup
        expr: (max without (pod, instance) (metafs_blocks_deleting_ahead_of_backup) or last_over_time((max without (pod, instance) (metafs_blocks_deleting_ahead_of_backup))[10m:30s])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Blocks of the backup are deleted
          description: "{{ or $labels.metafs_cluster $labels.job }}: the backup lags and the DataNodes are nearly full. A restore would bring back removed files without their data."
          runbook_url: "docs/runbooks/datanodes-full.md"
      - alert: MetafsOrphanedBlocks
        expr: (max without (pod, instance) (metafs_blocks_orphaned) or last_over_time((max without (pod, instance) (metafs_blocks_orphaned))[10m:30s])) > 0
        for: 1h
        labels:
          severity: info
        annotations:
          summary: A restore left blocks without files
          description: "{{ or $labels.metafs_cluster $labels.job }}: the former cluster wrote {{ $value }} blocks after its last backup."
          runbook_url: "docs/runbooks/unknown-blocks.md"
      - alert: MetafsBlocksFromFuture
        expr: (max without (pod, instance) (metafs_blocks_from_future) or last_over_time((max without (pod, instance) (metafs_blocks_from_future))[10m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Blocks are newer than the namespace
          description: "{{ or $labels.metafs_cluster $labels.job }}: {{ $value }} blocks are newer than the namespace, so no replica is deleted."
          runbook_url: "docs/runbooks/unknown-blocks.md"
  # Each critical problem and each warning of the verdict has an alert with its name. These have
  # no other metric.
  - name: metafs-verdict
    rules:
      - alert: MetafsRestoredFilesLost
        expr: (max without (pod, instance) (metafs_health_problems{reason="RestoredFilesLost"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="RestoredFilesLost"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Restored files have lost blocks
          description: "{{ or $labels.metafs_cluster $labels.job }}: Restored files have lost blocks. metactl status has the details."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsRestoredFilesSuspect
        expr: (max without (pod, instance) (metafs_health_problems{reason="RestoredFilesSuspect"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="RestoredFilesSuspect"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Restored files may have wrong bytes
          description: "{{ or $labels.metafs_cluster $labels.job }}: Restored files may have wrong bytes. metactl status has the details."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsAuthenticationDiffers
        expr: (max without (pod, instance) (metafs_health_problems{reason="AuthenticationDiffers"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="AuthenticationDiffers"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The members do not authenticate alike
          description: "{{ or $labels.metafs_cluster $labels.job }}: The members do not authenticate alike. metactl status has the details."
          runbook_url: "docs/runbooks/security-problem.md"
      - alert: MetafsUsersLockedOut
        expr: (max without (pod, instance) (metafs_health_problems{reason="UsersLockedOut"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="UsersLockedOut"}))[2m:30s])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Ranger lets only superusers use files
          description: "{{ or $labels.metafs_cluster $labels.job }}: Ranger lets only superusers use files. metactl status has the details."
          runbook_url: "docs/runbooks/security-problem.md"
      - alert: MetafsRangerTagsOld
        expr: (max without (pod, instance) (metafs_health_problems{reason="RangerTagsOld"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="RangerTagsOld"}))[2m:30s])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The tags of Ranger are missing or outdated
          description: "{{ or $labels.metafs_cluster $labels.job }}: The tags of Ranger are missing or outdated. metactl status has the details."
          runbook_url: "docs/runbooks/security-problem.md"
      - alert: MetafsAwaitingDataNodes
        expr: (max without (pod, instance) (metafs_health_problems{reason="AwaitingDataNodes"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="AwaitingDataNodes"}))[2m:30s])) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Clients wait for DataNodes after a start
          description: "{{ or $labels.metafs_cluster $labels.job }}: Clients wait for DataNodes after a start. metactl status has the details."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsBackupUnusable
        expr: (max without (pod, instance) (metafs_health_problems{reason="BackupUnusable"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="BackupUnusable"}))[2m:30s])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The store holds no usable backup
          description: "{{ or $labels.metafs_cluster $labels.job }}: The store holds no usable backup. metactl status has the details."
          runbook_url: "docs/runbooks/not-synced.md"
      - alert: MetafsRecoveryHeldUp
        expr: (max without (pod, instance) (metafs_health_problems{reason="RecoveryHeldUp"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="RecoveryHeldUp"}))[2m:30s])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: An error holds a restore up
          description: "{{ or $labels.metafs_cluster $labels.job }}: An error holds a restore up. metactl status has the details."
          runbook_url: "docs/runbooks/recovery-failed.md"
      - alert: MetafsBackupFailing
        expr: (max without (pod, instance) (metafs_health_problems{reason="BackupFailing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="BackupFailing"}))[2m:30s])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The store of the backup is full, down or refuses requests
          description: "{{ or $labels.metafs_cluster $labels.job }}: The store of the backup is full, down or refuses requests. metactl status has the details."
          runbook_url: "docs/runbooks/not-synced.md"
      - alert: MetafsBackupUnreadable
        expr: (max without (pod, instance) (metafs_health_problems{reason="BackupUnreadable"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="BackupUnreadable"}))[2m:30s])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The verification cannot read the backup
          description: "{{ or $labels.metafs_cluster $labels.job }}: The verification cannot read the backup. metactl status has the details."
          runbook_url: "docs/runbooks/not-verified.md"
      - alert: MetafsSecurityProblem
        expr: (max without (pod, instance) (metafs_health_problems{reason="SecurityProblem"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="SecurityProblem"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server reports a problem with security
          description: "{{ or $labels.metafs_cluster $labels.job }}: A server reports a problem with security. metactl status has the details."
          runbook_url: "docs/runbooks/security-problem.md"
      - alert: MetafsTooManyConnections
        expr: (max without (pod, instance) (metafs_health_problems{reason="TooManyConnections"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="TooManyConnections"}))[2m:30s])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A server is at its limit of connections
          description: "{{ or $labels.metafs_cluster $labels.job }}: A server is at its limit of connections. metactl status has the details."
          runbook_url: "docs/runbooks/connections.md"
      - alert: MetafsSafeMode
        expr: (max without (pod, instance) (metafs_health_problems{reason="SafeMode"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="SafeMode"}))[2m:30s])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Safe mode rejects all changes
          description: "{{ or $labels.metafs_cluster $labels.job }}: Safe mode rejects all changes. metactl status has the details."
          runbook_url: "docs/runbooks/safe-mode.md"
      - alert: MetafsStoredBlocksUnreadable
        expr: (max without (pod, instance) (metafs_health_problems{reason="StoredBlocksUnreadable"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="StoredBlocksUnreadable"}))[2m:30s])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Blocks are only in a store that fails
          description: "{{ or $labels.metafs_cluster $labels.job }}: Blocks are only in a store that fails. metactl status has the details."
          runbook_url: "docs/runbooks/block-backup.md"
      - alert: MetafsBlockTransferFailing
        expr: (max without (pod, instance) (metafs_health_problems{reason="BlockTransferFailing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="BlockTransferFailing"}))[2m:30s])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The block backup cannot read or write replicas
          description: "{{ or $labels.metafs_cluster $labels.job }}: The block backup cannot read or write replicas. metactl status has the details."
          runbook_url: "docs/runbooks/block-backup.md"
      - alert: MetafsFilesNotBackedUp
        expr: (max without (pod, instance) (metafs_health_problems{reason="FilesNotBackedUp"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="FilesNotBackedUp"}))[2m:30s])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Some files cannot be backed up
          description: "{{ or $labels.metafs_cluster $labels.job }}: Some files cannot be backed up. metactl status has the details."
          runbook_url: "docs/runbooks/block-backup.md"
      - alert: MetafsBlocksBorrowed
        expr: (max without (pod, instance) (metafs_health_problems{reason="BlocksBorrowed"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="BlocksBorrowed"}))[2m:30s])) > 0
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: Blocks depend on another backup or a former store
          description: "{{ or $labels.metafs_cluster $labels.job }}: Blocks depend on another backup or a former store. metactl status has the details."
          runbook_url: "docs/runbooks/block-backup.md"
      - alert: MetafsFollowingStopped
        expr: (max without (pod, instance) (metafs_health_problems{reason="FollowingStopped"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="FollowingStopped"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The edits of the HDFS that moves in do not arrive
          description: "{{ or $labels.metafs_cluster $labels.job }}: The edits of the HDFS that moves in do not arrive. metactl status has the details."
          runbook_url: "docs/runbooks/following-stopped.md"
      - alert: MetafsNameNodeRunning
        expr: (max without (pod, instance) (metafs_health_problems{reason="NameNodeRunning"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="NameNodeRunning"}))[2m:30s])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A NameNode runs again after the takeover
          description: "{{ or $labels.metafs_cluster $labels.job }}: A NameNode runs again after the takeover. metactl status has the details."
          runbook_url: "docs/runbooks/namenode-running.md"
      - alert: MetafsZoneKeyMissing
        expr: (max without (pod, instance) (metafs_health_problems{reason="ZoneKeyMissing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="ZoneKeyMissing"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The KMS lacks the key of an encryption zone
          description: "{{ or $labels.metafs_cluster $labels.job }}: The KMS lacks the key of an encryption zone. metactl status has the details."
          runbook_url: "docs/runbooks/kms.md"
      - alert: MetafsKmsFailing
        expr: (max without (pod, instance) (metafs_health_problems{reason="KmsFailing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="KmsFailing"}))[2m:30s])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The KMS gives no keys for new files
          description: "{{ or $labels.metafs_cluster $labels.job }}: The KMS gives no keys for new files. metactl status has the details."
          runbook_url: "docs/runbooks/kms.md"
      - alert: MetafsSnapshotScheduleFailing
        expr: (max without (pod, instance) (metafs_health_problems{reason="SnapshotScheduleFailing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="SnapshotScheduleFailing"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A snapshot schedule fails or is overdue
          description: "{{ or $labels.metafs_cluster $labels.job }}: A snapshot schedule fails or is overdue. metactl status has the details."
          runbook_url: "docs/runbooks/snapshot-schedule.md"
      - alert: MetafsUserLimitExceeded
        expr: (max without (pod, instance) (metafs_health_problems{reason="UserLimitExceeded"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="UserLimitExceeded"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A user or a directory is above its limit
          description: "{{ or $labels.metafs_cluster $labels.job }}: A user or a directory is above its limit. metactl status has the details."
          runbook_url: "docs/runbooks/user-limit.md"
      - alert: MetafsDraining
        expr: (max without (pod, instance) (metafs_health_problems{reason="Draining"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="Draining"}))[2m:30s])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A drain rejects all changes
          description: "{{ or $labels.metafs_cluster $labels.job }}: A drain rejects all changes. metactl status has the details."
          runbook_url: "docs/runbooks/draining.md"
      - alert: MetafsDataNodeLimitExceeded
        expr: (max without (pod, instance) (metafs_health_problems{reason="DataNodeLimitExceeded"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="DataNodeLimitExceeded"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: There are too many DataNodes or disks
          description: "{{ or $labels.metafs_cluster $labels.job }}: There are too many DataNodes or disks. metactl status has the details."
          runbook_url: "docs/runbooks/datanode-dead.md"
      - alert: MetafsHostFilesFailing
        expr: (max without (pod, instance) (metafs_health_problems{reason="HostFilesFailing"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="HostFilesFailing"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A host file or the topology does not work
          description: "{{ or $labels.metafs_cluster $labels.job }}: A host file or the topology does not work. metactl status has the details."
          runbook_url: "docs/runbooks/datanode-dead.md"
      - alert: MetafsErasureCodingTooWide
        expr: (max without (pod, instance) (metafs_health_problems{reason="ErasureCodingTooWide"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="ErasureCodingTooWide"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: An erasure coding policy needs more DataNodes or racks
          description: "{{ or $labels.metafs_cluster $labels.job }}: An erasure coding policy needs more DataNodes or racks. metactl status has the details."
          runbook_url: "docs/runbooks/blocks.md"
      - alert: MetafsDataNodeStale
        expr: (max without (pod, instance) (metafs_health_problems{reason="DataNodeStale"}) or last_over_time((max without (pod, instance) (metafs_health_problems{reason="DataNodeStale"}))[2m:30s])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A DataNode sends no heartbeats
          description: "{{ or $labels.metafs_cluster $labels.job }}: A DataNode sends no heartbeats. metactl status has the details."
          runbook_url: "docs/runbooks/datanode-dead.md"
