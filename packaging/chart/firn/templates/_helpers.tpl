{{/* Kubernetes appends 11 characters to a StatefulSet's name for a label, which is limited to 63. */}}
{{- define "firn.name" -}}
{{- $name := ternary .Release.Name (printf "%s-firn" .Release.Name) (contains "firn" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain of the pods: POD.DOMAIN resolves to a pod. */}}
{{- define "firn.domain" -}}
{{- include "firn.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{- define "firn.selector" -}}
app.kubernetes.io/name: firn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "firn.labels" -}}
{{ include "firn.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "firn.image" -}}
{{- $repository := required "set image.repository to the repository that has firn's image" .Values.image.repository -}}
{{- $repository }}:{{ .Values.image.tag | default .Chart.AppVersion -}}
{{- end -}}

{{/* The fields that both containers share. */}}
{{- define "firn.container" -}}
image: {{ include "firn.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- with .Values.resources }}
resources: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The affinity that keeps pods on different machines. */}}
{{- define "firn.apart" -}}
{{- $pods := dict "matchLabels" (include "firn.selector" . | fromYaml) -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pods | toJson -}}
podAntiAffinity:
{{- if .Values.onePerMachine }}
  requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
{{- else }}
  preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
{{- end }}
{{- end -}}

{{- define "firn.voters" -}}
{{- range $i := until (int .Values.voters) -}}
{{- if $i }},{{ end }}{{ include "firn.name" $ }}-{{ $i }}.{{ include "firn.domain" $ }}:9093
{{- end -}}
{{- end -}}

{{/* Rejects combinations of values that the schema cannot check. */}}
{{- define "firn.check" -}}
{{- if lt (int .Values.replicas) (int .Values.voters) -}}
{{- fail "replicas is less than voters: each voter needs a pod" -}}
{{- end -}}
{{- if and (eq .Values.rack.from "pod") (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) -}}
{{- fail "rack.from=pod needs Kubernetes 1.35 or later: set rack.from=node" -}}
{{- end -}}
{{- if and (eq .Values.rack.from "pod") (not (regexMatch "^topology\\.kubernetes\\.io/(zone|region)$" .Values.rack.label)) -}}
{{- fail "Kubernetes copies only zone and region to a pod: set rack.from=node for this rack.label" -}}
{{- end -}}
{{- range $name, $instead := dict
  "node.id" "it is the pod's ordinal"
  "broker.id" "it is the pod's ordinal"
  "process.roles" "set voters"
  "controller.quorum.voters" "set voters"
  "controller.quorum.bootstrap.servers" "set voters"
  "firn.data.dir" "the data belongs on the pod's volume" -}}
{{- if hasKey $.Values.settings $name -}}
{{- fail (printf "remove %s from settings: %s" $name $instead) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* With podManagementPolicy Parallel, Kubernetes starts an update even while another pod is down. */}}
{{- define "firn.checkUpgrade" -}}
{{- if and .Release.IsUpgrade (eq .Values.updateStrategy "RollingUpdate") -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "firn.name" .) -}}
{{- $ready := dig "status" "readyReplicas" 0 . | int -}}
{{- if lt $ready (int .spec.replicas) -}}
{{- fail (printf "only %d of %d pods are ready, and a rolling update would stop another one: wait for them, or upgrade with --set updateStrategy=OnDelete and delete the pods yourself, starting with those that are down" $ready (int .spec.replicas)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
