{{/* Kubernetes appends 11 characters to a StatefulSet's name for a label, which is limited to 63. */}}
{{- define "firn.name" -}}
{{- $name := ternary .Release.Name (printf "%s-firn" .Release.Name) (contains "firn" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain of the pods: POD.DOMAIN resolves to a pod. */}}
{{- define "firn.domain" -}}
{{- include "firn.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* A Job cannot be changed, so each revision of the release has its own. */}}
{{- define "firn.restoreJob" -}}
{{- include "firn.name" . | trunc 48 | trimSuffix "-" }}-restore-{{ .Release.Revision -}}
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

{{/* Rejects an upgrade that would take a running cluster down. */}}
{{- define "firn.checkUpgrade" -}}
{{- $restore := (.Values.restore).enabled -}}
{{- if and .Release.IsUpgrade (or $restore (eq .Values.updateStrategy "RollingUpdate")) -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "firn.name" .) -}}
{{- $ready := dig "status" "readyReplicas" 0 . | int -}}
{{- if and $restore $ready -}}
{{- fail (printf "%d of %d pods are ready, and restore.enabled would stop them: a restore is for a cluster that has lost all its volumes" $ready (int .spec.replicas)) -}}
{{- end -}}
{{- /* With podManagementPolicy Parallel, Kubernetes starts an update even while another pod is down. */ -}}
{{- if and (not $restore) (lt $ready (int .spec.replicas)) -}}
{{- fail (printf "only %d of %d pods are ready, and a rolling update would stop another one: wait for them, or upgrade with --set updateStrategy=OnDelete and delete the pods yourself, starting with those that are down" $ready (int .spec.replicas)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A quantity in whole kilobytes. Kubernetes stores it in another spelling, such as 1536Gi for 1.5Ti. */}}
{{- define "firn.kilobytes" -}}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- round (divf (mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .))) 1000) 0 -}}
{{- end -}}

{{/* Kubernetes would reject a change of the volumes without advice, and leave the release marked as failed. */}}
{{- define "firn.checkVolumes" -}}
{{- if .Release.IsUpgrade -}}
{{- $name := include "firn.name" . -}}
{{- $kubectl := printf "kubectl -n %s" .Release.Namespace -}}
{{- $wanted := .Values.storage -}}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- $size := toString .spec.resources.requests.storage -}}
{{- $has := include "firn.kilobytes" $size | float64 -}}
{{- $wants := include "firn.kilobytes" $wanted.size | float64 -}}
{{- if ne (.spec.storageClassName | default "") ($wanted.className | default "") -}}
{{- fail (printf "the class of existing volumes cannot change: set storage.className to %q" (.spec.storageClassName | default "")) -}}
{{- else if lt $wants $has -}}
{{- fail (printf "volumes cannot shrink: set storage.size to %s" $size) -}}
{{- else if gt $wants $has -}}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $wanted.size))) | toJson -}}
{{- fail (printf "Kubernetes does not enlarge the volumes of a StatefulSet. Run these commands, which stop no pod, and repeat the upgrade:\n  %s get pvc -o name -l app.kubernetes.io/name=firn,app.kubernetes.io/instance=%s | xargs %s patch -p '%s'\n  %s delete statefulset %s --cascade=orphan" $kubectl $.Release.Name $kubectl $patch $kubectl $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
