# What somebody should look at. docs/reference/metrics.md and docs/guides/troubleshooting.md say what to do.
groups:
  - name: firn
    rules:
      - alert: FirnDown
        expr: up{job="firn"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer"}
      - alert: FirnOfflinePartitions
        expr: kafka_controller_kafkacontroller_offlinepartitionscount > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no leader"}
      - alert: FirnNoController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "no node is the controller, so no leader can be replaced"}
      - alert: FirnUnderMinISR
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions led by {{ $labels.instance }} refuse acks=all: too few replicas are in sync"}
      - alert: FirnUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions led by {{ $labels.instance }} have replicas that are not in sync"}
      - alert: FirnISRFlaps
        expr: changes(kafka_server_replicamanager_isrshrinks_total[30m]) > 10
        labels: {severity: warning}
        annotations: {summary: "followers of {{ $labels.instance }} fall out of sync again and again"}
      - alert: FirnUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m]) > 0
        labels: {severity: critical}
        annotations: {summary: "a leader was elected that may lack acknowledged records: see the log of {{ $labels.instance }}"}
      - alert: FirnFollowerFails
        expr: kafka_server_replicafetchermanager_failedpartitionscount > 0 or firn_replica_fetchers_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot copy some partitions from their leaders"}
      - alert: FirnFollowerFallsBehind
        expr: min_over_time(kafka_server_replicafetchermanager_maxlag[15m]) > 0 and deriv(kafka_server_replicafetchermanager_maxlag[15m]) > 0
        labels: {severity: warning}
        annotations: {summary: "what {{ $labels.instance }} has to copy only grows"}
      - alert: FirnOfflineLogs
        expr: firn_storage_offline_logs > 0 or firn_storage_offline_directories > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} logs or log directories of {{ $labels.instance }} are offline"}
      - alert: FirnDiskNearlyFull
        expr: firn_storage_free_bytes < on(instance) group_left() (2 * firn_storage_reserve_bytes)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.directory }} of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"}
      - alert: FirnProduceRefused
        expr: increase(firn_storage_reserve_refusals_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses records, since its disk is full"}
      - alert: FirnUploadsFallBehind
        expr: min_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes{topic=""}[30m]) > 0 and deriv(kafka_server_brokertopicmetrics_remotecopylagbytes{topic=""}[30m]) > 0
        labels: {severity: warning}
        annotations: {summary: "what {{ $labels.instance }} has to upload only grows"}
      - alert: FirnUploadErrors
        expr: increase(kafka_server_brokertopicmetrics_remotecopyerrors_total{topic=""}[10m]) > 10
        labels: {severity: warning}
        annotations: {summary: "uploads of {{ $labels.instance }} fail again and again"}
      - alert: FirnObjectsLostOrDamaged
        expr: firn_tier_missing_objects_total > 0 or firn_tier_corrupt_objects_total > 0
        labels: {severity: critical}
        annotations: {summary: "the bucket has lost or damaged objects: see the log of {{ $labels.instance }}"}
      - alert: FirnUncleanableLogs
        expr: sum by (instance) (kafka_log_logcleanermanager_uncleanable_partitions_count) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} logs of {{ $labels.instance }} cannot be compacted"}
      - alert: FirnConsumerLagGrows
        expr: min_over_time(kafka_consumergroup_lag_sum[30m]) > 0 and deriv(kafka_consumergroup_lag_sum[30m]) > 0
        labels: {severity: warning}
        annotations: {summary: "group {{ $labels.consumergroup }} falls behind in {{ $labels.topic }}"}
      - alert: FirnCertificateExpiresSoon
        expr: firn_tls_certificate_remaining_seconds < 7 * 86400
        labels: {severity: warning}
        annotations: {summary: "the certificate of listener {{ $labels.listener }} of {{ $labels.instance }} has less than a week left"}
