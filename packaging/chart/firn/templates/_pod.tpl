{{/* What the pods of the StatefulSet share with that of the restore. */}}
{{- define "firn.pod" -}}
serviceAccountName: {{ include "firn.name" . }}
automountServiceAccountToken: false
# A service named firn would set FIRN_PORT and other variables, which a node would read as settings.
enableServiceLinks: false
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- with $value }}
{{ $key }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- if eq .Values.rack.from "node" }}
initContainers:
  - name: rack
    {{- include "firn.container" . | nindent 4 }}
    args:
      - kubernetes-rack
      - $(NODE_NAME)
      - --label={{ .Values.rack.label }}
      - --service-account=/run/firn/account
      - --output=/run/firn/rack/rack.properties
    env:
      - name: NODE_NAME
        valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
    volumeMounts:
      - {name: account, mountPath: /run/firn/account, readOnly: true}
      - {name: rack, mountPath: /run/firn/rack}
{{- end }}
{{- end -}}

{{/* The image, environment and mounts of a node's container. */}}
{{- define "firn.node" -}}
{{- $name := include "firn.name" . -}}
{{- $host := printf "$(POD_NAME).%s" (include "firn.domain" .) -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{ include "firn.container" . }}
{{- with .Values.objectStore.secret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
env:
  {{- if .AsFirstPod }}
  - {name: POD_NAME, value: {{ $name }}-0}
  - {name: FIRN_NODE_ID, value: "0"}
  {{- else }}
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: FIRN_NODE_ID
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
  {{- end }}
  {{- if eq .Values.rack.from "pod" }}
  - name: FIRN_BROKER_RACK
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.rack.label }}']"}}
  {{- end }}
  {{- with .Values.objectStore.secret }}
  # Listed separately, so that a pod does not start if the key is missing.
  - name: FIRN_OBJECT_STORE
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: FIRN_OBJECT_STORE}}
  {{- end }}
  - name: FIRN_DATA_DIR
    value: /var/lib/firn
  # All pods have the same settings. A pod that is not in this list joins as a broker only.
  - name: FIRN_PROCESS_ROLES
    value: broker,controller
  - name: FIRN_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
    value: {{ include "firn.voters" . }}
  - name: FIRN_CONTROLLER_LISTENER_NAMES
    value: CONTROLLER
  - name: FIRN_INTER_BROKER_LISTENER_NAME
    value: BROKERS
  - name: FIRN_LISTENERS
    value: CLIENTS://:9092,BROKERS://:9094,CONTROLLER://:9093
  - name: FIRN_ADVERTISED_LISTENERS
    value: CLIENTS://{{ $host }}:9092,BROKERS://{{ $host }}:9094,CONTROLLER://{{ $host }}:9093
  - name: FIRN_LISTENER_SECURITY_PROTOCOL_MAP
    value: CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  - name: FIRN_HTTP_LISTENER
    value: ":9644"
  {{- if .Values.schemaRegistry.enabled }}
  - name: FIRN_REGISTRY_LISTENER
    value: ":8081"
  {{- end }}
  - name: FIRN_HTTP_HOSTS
    value: {{ $name }},{{ $service }},{{ $service }}.svc,{{ $service }}.svc.{{ .Values.clusterDomain }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: data, mountPath: /var/lib/firn}
  {{- if not (include "firn.mountsTmp" .) }}
  - {name: firn-tmp, mountPath: /tmp}
  {{- end }}
  {{- if eq .Values.rack.from "node" }}
  - {name: rack, mountPath: /run/firn/rack, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/* The arguments that configure a node. */}}
{{- define "firn.settings" -}}
{{- if eq .Values.rack.from "node" }}
- --config=/run/firn/rack/rack.properties
{{- end }}
{{- range $key, $value := .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
{{- /* JSON prints a large number without an exponent. */}}
{{- $text := ternary $value (toJson $value) (kindIs "string" $value) }}
{{- /* Helm reads numbers as floats, which turns Long.MAX_VALUE into 2^63. */}}
{{- if and (kindIs "float64" $value) (ge $value 9223372036854775808.0) }}
{{- if gt $value 9223372036854775808.0 }}
{{- fail (printf "%s in settings exceeds 9223372036854775807: lower it, or put it in quotes if it is text" $key) }}
{{- end }}
{{- $text = "9223372036854775807" }}
{{- end }}
- {{ printf "--set=%s=%s" $key $text | toJson }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Not empty if the values mount a volume at /tmp. */}}
{{- define "firn.mountsTmp" -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean (toString .mountPath)) "/tmp" }}true{{ end }}{{ end -}}
{{- end -}}

{{/* All volumes but that of the data. */}}
{{- define "firn.volumes" -}}
{{- if not (include "firn.mountsTmp" .) }}
# For the scratch files of commands such as firn export, because the root file system is read-only.
- name: firn-tmp
  emptyDir: {}
{{- end }}
{{- if eq .Values.rack.from "node" }}
- name: rack
  emptyDir: {}
# Only the init container gets the token.
- name: account
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}
