image: {repository: example.com/firn, tag: "1.2", pullPolicy: Always, pullSecrets: [registry]}
replicas: 7
voters: 5
objectStore: {secret: bucket}
rack: {from: pod}
settings:
  auto.create.topics.enable: false
  log.retention.bytes: 1099511627776
  log.retention.ms: -1
  min.insync.replicas: null
  super.users: 'User:CN="a: b" & #c;User:d'
logFormat: json
storage: {size: 1.5Ti, className: fast}
resources: {limits: {cpu: 4, memory: 8Gi}}
settleSeconds: 0
updateStrategy: OnDelete
probeScheme: HTTPS
clusterDomain: k8s.example
onePerMachine: true
nodeSelector: {disk: ssd}
tolerations: [{key: logs, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: spot, operator: DoesNotExist}]}]
priorityClassName: high
# A label of the selector stays the chart's.
podLabels: {team: data, app.kubernetes.io/name: mine}
podAnnotations: {prometheus.io/port: "9644"}
serviceAnnotations: {example.com/internal: "true"}
serviceAccountAnnotations: {example.com/role: firn}
podSecurityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
extraEnv: [{name: FIRN_BOOTSTRAP_USER_FILE, value: /etc/firn/users}]
extraVolumes: [{name: keys, secret: {secretName: keys}}]
extraVolumeMounts: [{name: keys, mountPath: /etc/firn, readOnly: true}]
schemaRegistry:
  enabled: true
