{{- $name := include "cellserver.name" . }}
{{- $labels := include "cellserver.labels" (list . "cellserver") }}
{{- $service := .Values.service | default dict }}
{{- $standalone := include "cellserver.hasStandalone" . }}
{{- if $standalone }}
# Any Redis client connects here.
apiVersion: v1
kind: Service
{{ include "cellserver.metadata" (list . (print $name "-standalone") $service) }}
spec:
  {{- include "cellserver.serviceSpec" $service }}
  selector: {{ $labels }}
  ports:
    - name: redis
      port: {{ $service.port | default 6379 }}
      # By name, so that a rollout sends no client to a pod that lacks the port.
      targetPort: {{ .Values.single | ternary "redis" "standalone" }}
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
      {{- with $service.appProtocol }}
      appProtocol: {{ quote . }}
      {{- end }}
---
{{- else }}
{{- range $key, $value := omit $service "labels" "annotations" }}
{{- if and $value (not (has (toString $value) (list "ClusterIP" "6379"))) }}
{{- fail (printf "service.%s is for the Service %s-standalone, which these values do not have. Remove it." $key $name) }}
{{- end }}
{{- end }}
{{- end }}
# Cluster clients begin here. It has only the pods that are ready, which those in no cluster are not.
apiVersion: v1
kind: Service
{{ include "cellserver.metadata" (list . $name (empty $standalone | ternary $service dict)) }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: redis, port: 6379}
---
# Nodes look each other up by these names before they are ready.
apiVersion: v1
kind: Service
{{ include "cellserver.metadata" (list . (print $name "-pods")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: redis, port: 6379}
