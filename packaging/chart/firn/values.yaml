image:
  # Required: where you have pushed the image of firn's Dockerfile.
  repository: ""
  # By default the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The number of pods. Each is a broker, and its number is its node.id. Drain a broker before its pod goes.
replicas: 3
# The first 3 or 5 pods also vote on the metadata. A cluster keeps the voters with which it began.
voters: 3

objectStore:
  # The name of a Secret with the URL of the bucket under FIRN_OBJECT_STORE. Its other keys, such as AWS_ACCESS_KEY_ID
  # and AWS_SECRET_ACCESS_KEY, become variables as well. Without it, all records stay on the volumes.
  secret: ""

rack:
  # Where broker.rack comes from.
  #   node  An init container reads the label of the pod's node; without the label it takes the node's name. For this
  #         the chart makes a ClusterRole that may get nodes.
  #   pod   The label of the pod, to which Kubernetes 1.35 and later copy zone and region. Needs no rights. Without the
  #         label there is no rack.
  #   none  No rack, or broker.rack of the settings.
  from: node
  label: topology.kubernetes.io/zone

# Settings of all nodes, by their names in docs/reference/settings.md; they win over those of the chart. The listeners are
# called CLIENTS, BROKERS and CONTROLLER. Kubernetes replaces $(POD_NAME) in a value, and makes $ of $$.
settings:
  default.replication.factor: 3
  min.insync.replicas: 2

# text or json.
logFormat: text

storage:
  size: 50Gi
  # By default that of the cluster.
  className: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

# A pod is ready once its replicas are in sync. An update waits so much longer before it takes the next pod; clients do
# not wait.
settleSeconds: 30
# With OnDelete, a pod is updated when you delete it.
updateStrategy: RollingUpdate
# HTTPS if firn.http.security.listener names a listener with TLS.
probeScheme: HTTP
clusterDomain: cluster.local

# Pods are spread over zones and machines where there are enough. With true, a pod rather waits than shares a machine.
onePerMachine: false
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

podLabels: {}
podAnnotations: {}
serviceAnnotations: {}
# For a role of the cloud in place of keys.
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
