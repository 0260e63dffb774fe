apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "firn.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "firn.labels" . | nindent 4 }}
spec:
  # One, even in a large cluster: any two pods may hold two of a partition's three replicas.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "firn.selector" . | nindent 6 }}
