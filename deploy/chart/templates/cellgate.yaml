{{- if .Values.cellgate.rules }}
{{- $own := .Values.cellgate }}
{{- $tls := .Values.tls | default dict }}
{{- $name := print (include "cellserver.name" .) "-cellgate" }}
{{- $labels := include "cellserver.labels" (list . "cellgate") }}
{{- $env := dict "CELLGATE_RULES" "/etc/cellgate" "HOST" "0.0.0.0" "GRPC_HOST" "0.0.0.0" "LOG_FORMAT" "json" }}
{{- /* Unlike a URL in CELLGATE_STORE, these take any password without escaping. */}}
{{- $env = merge $env (dict "REDIS_URL" (include "cellserver.clusterAddress" .) "REDIS_AUTH" "cellgate:$(STORE_PASSWORD)") }}
{{- if $tls.enabled }}
{{- $env = merge $env (dict "REDIS_TLS" "true" "REDIS_TLS_CACERT" "/etc/tls/ca.crt") }}
{{- if $tls.requireClientCertificate }}
{{- $env = merge $env (dict "REDIS_TLS_CLIENT_CERT" "/etc/tls/tls.crt" "REDIS_TLS_CLIENT_KEY" "/etc/tls/tls.key") }}
{{- end }}
{{- end }}
{{- $env = merge $env (dict "USE_PROMETHEUS" "true" "PROMETHEUS_ADDR" ":9090") }}
{{- $env = set $env "CELLGATE_TRUSTED_PROXIES" ($own.trustedProxies | default "") }}
{{- /* While the store is down, each pod allows this share of a limit. */}}
{{- $env = set $env "CELLGATE_LOCAL_SHARE" (divf 1 .Values.cellgate.replicas) }}
{{- /* After SIGTERM, a pod serves on until it has left the Service's endpoints. */}}
{{- $env = set $env "CELLGATE_DRAIN_DELAY" "5s" }}
{{- /* Envoy keeps one connection. Ending it now and then spreads Envoys over new pods. */}}
{{- $env = set $env "GRPC_MAX_CONNECTION_AGE" "5m" -}}

apiVersion: v1
kind: ConfigMap
{{ include "cellserver.metadata" (list . $name) }}
data:
  rules.yaml: {{ toJson .Values.cellgate.rules }}
---
apiVersion: v1
kind: Service
{{ include "cellserver.metadata" (list . $name $own.service) }}
spec:
  {{- include "cellserver.serviceSpec" $own.service }}
  selector: {{ $labels }}
  ports:
    - {name: http, port: 8080}
    - {name: grpc, port: 8081, appProtocol: kubernetes.io/h2c}
---
apiVersion: apps/v1
kind: Deployment
{{ include "cellserver.metadata" (list . $name (dict "annotations" .Values.workloadAnnotations)) }}
spec:
  replicas: {{ int .Values.cellgate.replicas }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      {{- $scraping := dict "prometheus.io/scrape" (not .Values.monitoring.enabled) "prometheus.io/port" 9090 }}
      labels: {{ include "cellserver.texts" (list .Values.commonLabels .Values.podLabels $own.podLabels (fromJson $labels) (dict "cellserver-client" true)) }}
      annotations: {{ include "cellserver.texts" (list $scraping .Values.podAnnotations $own.podAnnotations) }}
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      {{- with include "cellserver.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      enableServiceLinks: false # they would add variables that start with CELLGATE_ or REDIS_
      affinity: {{ $own.affinity | default dict | toJson }}
      topologySpreadConstraints:
        {{- with $own.topologySpreadConstraints }}{{ toYaml . | nindent 8 }}{{ else }}
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
        {{- end }}
      {{- with $own.extraInitContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      containers:
        - name: cellgate
          {{- include "cellserver.container" . | nindent 10 }}
          command: [/cellgate]
          env:
            - {{ include "cellserver.password" (list . "cellgate" "STORE_PASSWORD") }}
            {{- range $key, $value := include "cellserver.texts" (list $env $own.env) | fromJson }}
            - {name: {{ quote $key }}, value: {{ quote $value }}}
            {{- end }}
            {{- with $own.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 8081}
            - {name: metrics, containerPort: 9090}
          # Neither probe fails while the store is down, since cellgate decides locally without it. /healthcheck fails
          # while the store lacks a policy, which a restart would not fix.
          livenessProbe:
            tcpSocket: {port: http}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /healthcheck, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          resources: {{ include "cellserver.resources" (list "500m" "256Mi" $own.resources) }}
          volumeMounts:
            - {name: rules, mountPath: /etc/cellgate} # without subPath, which would get no updates
            {{- if $tls.enabled }}
            - {name: tls, mountPath: /etc/tls}
            {{- end }}
            {{- with $own.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with $own.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: rules
          configMap: {name: {{ $name }}}
        {{- if $tls.enabled }}{{ include "cellserver.tlsVolume" (list . $tls.requireClientCertificate) | nindent 8 }}{{ end }}
        {{- with $own.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- if include "cellserver.isOn" .Values.podDisruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "cellserver.metadata" (list . $name) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # pods that cannot start must not block a drain
  selector:
    matchLabels: {{ $labels }}
{{- end }}
{{- end }}
