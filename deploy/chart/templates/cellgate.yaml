{{- if .Values.cellgate.rules }}
{{- $name := print .Release.Name "-cellgate" }}
{{- $labels := include "cellserver.labels" (list . "cellgate") }}
{{- $env := dict "CELLGATE_RULES" "/etc/cellgate" "HOST" "0.0.0.0" "GRPC_HOST" "0.0.0.0" "LOG_FORMAT" "json" }}
{{- /* Unlike a URL in CELLGATE_STORE, these take any password without escaping. */}}
{{- $env = merge $env (dict "REDIS_URL" (print .Release.Name ":6379") "REDIS_AUTH" "cellgate:$(STORE_PASSWORD)") }}
{{- $env = merge $env (dict "USE_PROMETHEUS" "true" "PROMETHEUS_ADDR" ":9090") }}
{{- $env = set $env "CELLGATE_TRUSTED_PROXIES" .Values.cellgate.trustedProxies }}
{{- /* While the store is down, each pod allows this share of a limit. */}}
{{- $env = set $env "CELLGATE_LOCAL_SHARE" (divf 1 .Values.cellgate.replicas) }}
{{- /* After SIGTERM, a pod serves on until it has left the Service's endpoints. */}}
{{- $env = set $env "CELLGATE_DRAIN_DELAY" "5s" }}
{{- /* Envoy keeps one connection. Ending it now and then spreads Envoys over new pods. */}}
{{- $env = set $env "GRPC_MAX_CONNECTION_AGE" "5m" -}}

apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  rules.yaml: {{ toJson .Values.cellgate.rules }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: http, port: 8080}
    - {name: grpc, port: 8081, appProtocol: kubernetes.io/h2c}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  replicas: {{ int .Values.cellgate.replicas }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ set (fromJson $labels) "cellserver-client" "true" | toJson }}
      annotations:
        prometheus.io/scrape: {{ not .Values.monitoring.enabled | quote }}
        prometheus.io/port: "9090"
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      containers:
        - name: cellgate
          {{- include "cellserver.container" . | nindent 10 }}
          command: [/cellgate]
          env:
            - {{ include "cellserver.password" (list . "cellgate" "STORE_PASSWORD") | indent 14 | trim }}
            {{- range $key, $value := mergeOverwrite $env (include "cellserver.texts" .Values.cellgate.env | fromJson) }}
            - {name: {{ quote $key }}, value: {{ quote $value }}}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 8081}
            - {name: metrics, containerPort: 9090}
          # Neither probe depends on the store, since cellgate decides locally without it.
          livenessProbe:
            httpGet: {path: /healthcheck, port: http}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /healthcheck, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: rules, mountPath: /etc/cellgate} # without subPath, which would get no updates
      volumes:
        - name: rules
          configMap: {name: {{ $name }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # pods that cannot start must not block a drain
  selector:
    matchLabels: {{ $labels }}
{{- if .Values.networkPolicy }}
---
# Whoever reaches cellgate can spend any client's quota.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {cellgate-client: "true"}
      ports: [{port: 8080}, {port: 8081}]
    - from: [{{ include "cellserver.scrapers" . }}]
      ports: [{port: 9090}]
{{- end }}
{{- end }}
