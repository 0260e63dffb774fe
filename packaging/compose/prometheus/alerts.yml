# Alerting rules for firn. docs/reference/metrics.md and docs/guides/troubleshooting.md say what to do.
# Each cluster needs a job of its own. All brokers export the same health findings, so their rules take the maximum.
groups:
  - name: firn
    rules:
      - alert: FirnDown
        expr: up{job="firn"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} is not responding"}
      # These two rules cover every finding of `firn cluster health` that has no rule of its own below.
      - alert: FirnHealthCritical
        expr: >-
          max by (job, check) (firn_health_findings{severity="critical",
          check!~"partitions_offline|quorum_without_leader|partitions_below_min_isr|objects_damaged"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "health reports {{ $labels.check }}: run `firn cluster health`"}
      - alert: FirnHealthWarning
        expr: >-
          max by (job, check) (firn_health_findings{severity="warning",
          check!~"partitions_under_replicated|replication_failing|directories_failed|disks_nearly_full",
          check!~"backup_behind|restore_at_risk|logs_set_aside|certificates_ending|link_(stopped|waiting|behind|source_written)"})
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "health reports {{ $labels.check }}: run `firn cluster health`"}
      - alert: FirnHealthUnchecked
        expr: >-
          max by (job) (up{job="firn"}) == 1
          unless on(job) firn_health_complete == 1
          unless on(job) firn_health_findings{check="quorum_without_leader"}
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "no broker can check the whole cluster, so other alerts may be missing: run `firn cluster health`"}
      - alert: FirnOfflinePartitions
        expr: max by (job, check) (firn_health_findings{check="partitions_offline"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no leader"}
      - alert: FirnNoController
        expr: max by (job, check) (firn_health_findings{check="quorum_without_leader"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "a node finds no active controller: the quorum is lost, or that node is cut off"}
      - alert: FirnUnderMinISR
        expr: max by (job, check) (firn_health_findings{check="partitions_below_min_isr"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions reject acks=all: the ISR is smaller than min.insync.replicas"}
      - alert: FirnObjectsLostOrDamaged
        expr: max by (job, check) (firn_health_findings{check="objects_damaged"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} objects in the bucket are missing or corrupt: run `firn cluster health`"}
      - alert: FirnUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions led by {{ $labels.instance }} are under-replicated"}
      - alert: FirnISRFlaps
        expr: changes(kafka_server_replicamanager_isrshrinks_total[30m]) > 10
        labels: {severity: warning}
        annotations: {summary: "followers of {{ $labels.instance }} repeatedly drop out of the ISR"}
      - alert: FirnUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m]) > 0
        labels: {severity: critical}
        annotations: {summary: "an unclean leader election may have lost acknowledged records: see the log of {{ $labels.instance }}"}
      - alert: FirnFollowerFails
        expr: kafka_server_replicafetchermanager_failedpartitionscount > 0 or firn_replica_fetchers_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} fails to replicate some partitions from their leaders"}
      - alert: FirnFollowerFallsBehind
        # A lag grows if its lowest recent value exceeds its highest earlier one. `for` outlasts a single step upwards.
        expr: >-
          min_over_time(kafka_server_replicafetchermanager_maxlag[5m])
          > max_over_time(kafka_server_replicafetchermanager_maxlag[5m] offset 10m)
        for: 8m
        labels: {severity: warning}
        annotations: {summary: "the replication lag of {{ $labels.instance }} keeps growing"}
      - alert: FirnOfflineLogs
        expr: firn_storage_offline_logs > 0 or firn_storage_offline_directories > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} logs or log directories of {{ $labels.instance }} are offline"}
      - alert: FirnDiskNearlyFull
        expr: firn_storage_free_bytes < on(instance) group_left() (2 * firn_storage_reserve_bytes)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.directory }} of {{ $labels.instance }} has {{ $value | humanize1024 }}B free"}
      - alert: FirnProduceRefused
        expr: increase(firn_storage_reserve_refusals_total[5m]) > 0
        labels: {severity: warning} # a disk that stays full is the critical finding disks_full
        annotations: {summary: "{{ $labels.instance }} rejects produce requests because its disk is full"}
      - alert: FirnUploadsFallBehind
        # The backlog includes segments that remote.copy.lag.ms delays on purpose, so health must find some overdue.
        expr: >-
          min_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes{topic=""}[10m])
          > max_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes{topic=""}[10m] offset 20m)
          and on(job) max_over_time(firn_health_findings{check="uploads_behind"}[30m])
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "the upload backlog of {{ $labels.instance }} keeps growing"}
      - alert: FirnUploadErrors
        # Many uploads fail, or all of them do, however few there are.
        expr: >-
          increase(kafka_server_brokertopicmetrics_remotecopyerrors_total{topic=""}[10m]) > 10
          or (increase(kafka_server_brokertopicmetrics_remotecopyerrors_total{topic=""}[5m]) > 0
          unless increase(kafka_server_brokertopicmetrics_remotecopybytes_total{topic=""}[5m]) > 0)
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "uploads of {{ $labels.instance }} are failing repeatedly"}
      - alert: FirnRestoreNotWhole
        expr: max by (job) (firn_restore_state{state="whole"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "a restore from the bucket would be behind, damaged or unknown: run `firn tier status`"}
      - alert: FirnRecordsAtRisk
        expr: firn_tier_at_risk_age_seconds{backup="true"} > 60 or firn_tier_at_risk_age_seconds{backup="false"} > 2 * 3600
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "a restore would lack records of the last {{ $value | humanizeDuration }} in partitions led by {{ $labels.instance }}"}
      - alert: FirnRiskUnknown
        expr: firn_tier_at_risk_unchecked_partitions > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot tell what a restore would lack of {{ $value }} partitions"}
      - alert: FirnBackupBehind
        expr: firn_backup_complete_age_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "the continuous backup has taken no complete restore point for {{ $value | humanizeDuration }}"}
      # Health reports neither objects that were repaired at once, nor those of a read replica's source.
      - alert: FirnReadsFoundDamage
        expr: >-
          sum by (job) (increase(firn_tier_missing_objects_total[15m]) + increase(firn_tier_corrupt_objects_total[15m])) > 0
          unless on(job) max_over_time(firn_health_findings{check="objects_damaged"}[20m])
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "reads have found missing or corrupt objects in the bucket: see the logs of the nodes"}
      - alert: FirnUncleanableLogs
        expr: sum by (instance) (kafka_log_logcleanermanager_uncleanable_partitions_count) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} logs of {{ $labels.instance }} are uncleanable"}
      - alert: FirnConsumerLagGrows
        # A lag that the group reads in less than a minute is left out.
        expr: >-
          min_over_time(kafka_consumergroup_lag_sum[10m]) > max_over_time(kafka_consumergroup_lag_sum[10m] offset 20m)
          unless kafka_consumergroup_lag_sum < 60 * deriv(kafka_consumergroup_current_offset_sum[10m])
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "the lag of group {{ $labels.consumergroup }} in {{ $labels.topic }} keeps growing"}
      - alert: FirnCertificateExpiresSoon
        expr: firn_tls_certificate_remaining_seconds < 7 * 86400
        labels: {severity: warning}
        annotations: {summary: "the certificate of listener {{ $labels.listener }} of {{ $labels.instance }} expires in less than a week"}
      - alert: FirnLinkNotCopying
        expr: max by (link, state) (firn_link_state{state=~"stopped|waiting"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} topics of link {{ $labels.link }} are {{ $labels.state }}"}
      - alert: FirnLinkFallsBehindRetention
        expr: max by (link) (firn_link_retention_used_ratio) > 0.5
        labels: {severity: critical}
        annotations: {summary: "link {{ $labels.link }} has been behind for over half of its source's retention"}
      - alert: FirnLinkSourceStillWritten
        expr: max by (link) (firn_link_records_after_promotion) > 0
        labels: {severity: warning}
        annotations: {summary: "the source of link {{ $labels.link }} has accepted {{ $value }} records since the promotion"}
