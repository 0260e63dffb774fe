{{- include "firn.check" . -}}
{{- include "firn.checkUpgrade" . -}}
{{- include "firn.checkVolumes" . -}}
{{- $name := include "firn.name" . -}}
{{- /* These versions may ignore minReadySeconds in an update, so the next pod waits instead, before it stops. */ -}}
{{- $pause := ternary (int .Values.settleSeconds) 0 (semverCompare ">=1.30.0-0 <1.34.3-0" .Capabilities.KubeVersion.Version) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "firn.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ if (.Values.restore).enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # A voter is not ready until it has reached the others.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
    {{- if eq .Values.updateStrategy "RollingUpdate" }}
    # Counts pods that are down for other reasons too. Needs the feature gate MaxUnavailableStatefulSet.
    rollingUpdate: {maxUnavailable: 1}
    {{- end }}
  minReadySeconds: {{ sub .Values.settleSeconds $pause }}
  selector:
    matchLabels: {{- include "firn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "firn.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "firn.pod" . | nindent 6 }}
      # A node takes up to a minute to transfer leadership and shut down.
      terminationGracePeriodSeconds: {{ add 75 $pause }}
      affinity: {{- merge (dict) (.Values.affinity | default dict) (include "firn.apart" . | fromYaml) | toYaml | nindent 8 }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.rack.label | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "firn.selector" . | nindent 14 }}
      containers:
        - name: firn
          {{- include "firn.node" . | nindent 10 }}
          args:
            - serve
            - --format={{ .Values.logFormat }}
            {{- include "firn.settings" . | trim | nindent 12 }}
          {{- if $pause }}
          lifecycle: {preStop: {sleep: {seconds: {{ $pause }}}}}
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: brokers, containerPort: 9094}
            - {name: http, containerPort: 9644}
            {{- if .Values.schemaRegistry.enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          # An hour, to wait for other voters and load large logs. /healthz is down during parts of startup.
          startupProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ .Values.probeScheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          # Not /readyz: a restart does not help a node that waits for others.
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ .Values.probeScheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Updates and evictions wait until a restarted pod has caught up.
          readinessProbe:
            httpGet: {path: "/readyz?replicas=in-sync", port: http, scheme: {{ .Values.probeScheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
      volumes: {{- include "firn.volumes" . | trim | nindent 8 }}
  # Nothing in here may change with an upgrade, so there is no label with a version.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
