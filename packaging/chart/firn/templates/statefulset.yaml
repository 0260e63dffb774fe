{{- include "firn.check" . -}}
{{- include "firn.checkUpgrade" . -}}
{{- $name := include "firn.name" . -}}
{{- $host := printf "$(POD_NAME).%s" (include "firn.domain" .) -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $askNode := eq .Values.rack.from "node" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "firn.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # A voter is not ready until it has reached the others.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
    {{- if eq .Values.updateStrategy "RollingUpdate" }}
    # Counts pods that are down for other reasons too. Needs the feature gate MaxUnavailableStatefulSet.
    rollingUpdate: {maxUnavailable: 1}
    {{- end }}
  minReadySeconds: {{ .Values.settleSeconds }}
  selector:
    matchLabels: {{- include "firn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "firn.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      # A service named firn would set FIRN_PORT and other variables, which a node would read as settings.
      enableServiceLinks: false
      # A node takes up to a minute to transfer leadership and shut down.
      terminationGracePeriodSeconds: 75
      {{- with .Values.podSecurityContext }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with $value }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      affinity: {{- merge (dict) (.Values.affinity | default dict) (include "firn.apart" . | fromYaml) | toYaml | nindent 8 }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.rack.label | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "firn.selector" . | nindent 14 }}
      {{- if $askNode }}
      initContainers:
        - name: rack
          {{- include "firn.container" . | nindent 10 }}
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
      containers:
        - name: firn
          {{- include "firn.container" . | nindent 10 }}
          args:
            - serve
            - --format={{ .Values.logFormat }}
            {{- if $askNode }}
            - --config=/run/firn/rack/rack.properties
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            {{- /* JSON prints a large number without an exponent. */}}
            - {{ printf "--set=%s=%s" $key (ternary $value (toJson $value) (kindIs "string" $value)) | toJson }}
            {{- end }}
            {{- end }}
          {{- with .Values.objectStore.secret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: FIRN_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- if eq .Values.rack.from "pod" }}
            - name: FIRN_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.rack.label }}']"}}
            {{- end }}
            {{- with .Values.objectStore.secret }}
            # Listed separately, so that a pod does not start if the key is missing.
            - name: FIRN_OBJECT_STORE
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: FIRN_OBJECT_STORE}}
            {{- end }}
            # Pods that have lost their volumes ask for `firn restore` instead of forming an empty cluster.
            - name: FIRN_TIER_REFUSE_OCCUPIED_PREFIX
              value: "true"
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
            {{- toYaml . | nindent 12 }}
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
          volumeMounts:
            - {name: data, mountPath: /var/lib/firn}
            {{- if $askNode }}
            - {name: rack, mountPath: /run/firn/rack, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or $askNode .Values.extraVolumes }}
      volumes:
        {{- if $askNode }}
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
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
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
