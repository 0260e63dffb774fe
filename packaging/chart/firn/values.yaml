image:
  # Required: the repository to which you pushed the image built from firn's Dockerfile.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The number of pods. Each is a broker whose node.id is the pod's ordinal. Drain a broker before you remove its pod.
replicas: 3
# The first 3 or 5 pods are also voters of the metadata quorum. Changing this does not affect an existing cluster.
voters: 3

objectStore:
  # The name of a Secret with the bucket's URL in the key FIRN_OBJECT_STORE. Its other keys, such as AWS_ACCESS_KEY_ID
  # and AWS_SECRET_ACCESS_KEY, also become environment variables. Without it, all records stay on the volumes.
  # With it, topics are tiered and the continuous backup is on (firn.backup.interval.ms).
  secret: ""

schemaRegistry:
  # Serves the schema registry on port 8081 of every pod and of the Service.
  enabled: false

rack:
  # The source of broker.rack.
  #   node  An init container reads the label of the pod's node. Without the label there is no rack.
  #         The chart creates a ClusterRole with permission to get nodes.
  #   pod   The label of the pod, to which Kubernetes 1.35 and later copy zone and region. Needs no RBAC. Without the
  #         label there is no rack.
  #   none  No rack, unless the settings include broker.rack.
  from: node
  label: topology.kubernetes.io/zone

# Settings of all nodes, as named in docs/reference/settings.md. They override the chart's own. The listeners are
# named CLIENTS, BROKERS and CONTROLLER. In a value, Kubernetes expands $(POD_NAME); write $$ for a literal $.
settings:
  default.replication.factor: 3
  min.insync.replicas: 2

# text or json.
logFormat: text

storage:
  # To enlarge existing volumes, see docs/guides/install.md.
  size: 50Gi
  # Defaults to the cluster's default storage class.
  className: ""

restore:
  # Stops all pods, and runs `firn restore` in a Job with the volume and the settings of the first pod.
  enabled: false
  # The flags of that command. Remove --dry-run once you have read the report. Add --drill for a copy of the bucket.
  args: [--dry-run]

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    # The defaults of firn's memory settings follow this limit, or the machine's memory without it.
    memory: 1Gi

# A pod is ready once its replicas are in sync. A rolling update waits this much longer before it restarts the next
# pod. Clients are served during that time. Needs Kubernetes 1.30.
settleSeconds: 30
# With OnDelete, a pod is updated when you delete it.
updateStrategy: RollingUpdate
# HTTPS if firn.http.security.listener names a listener with TLS.
probeScheme: HTTP
clusterDomain: cluster.local

# Pods are spread over zones and machines if possible. If true, a pod stays pending rather than share a machine.
onePerMachine: false
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

podLabels: {}
podAnnotations: {}
serviceAnnotations: {}
# For example, to use a cloud IAM role instead of access keys.
serviceAccountAnnotations: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# For certificates and passwords.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
