{{- if (.Values.restore).enabled }}
{{- $name := include "firn.name" . }}
{{- /* The Services and the StatefulSet must not select this pod. */}}
{{- $labels := set (include "firn.labels" . | fromYaml) "app.kubernetes.io/name" "firn-restore" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "firn.restoreJob" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  # Status 3 means that the restore is finished but not exact, so an operator must read the report before any retry.
  backoffLimit: 0
  template:
    metadata:
      labels: {{- merge $labels (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      {{- include "firn.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: firn
          {{- include "firn.node" (dict "AsFirstPod" true "Values" .Values "Release" .Release "Chart" .Chart) | nindent 10 }}
          args:
            - restore
            {{- include "firn.settings" . | trim | nindent 12 }}
            {{- range ternary .Values.restore.args (list "--dry-run") (hasKey .Values.restore "args") | compact }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- include "firn.volumes" . | trim | nindent 8 }}
{{- end }}
