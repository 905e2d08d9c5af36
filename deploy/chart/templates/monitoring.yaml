{{- if .Values.monitoring.enabled }}
{{- $labels := include "cellserver.texts" .Values.monitoring.labels -}}

apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ $labels }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [cellserver, cellgate]}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        # Unlike its address, a pod's name outlasts a restart.
        - {action: replace, sourceLabels: [namespace, pod], separator: /, targetLabel: instance}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ $labels }}
spec: {{ .Files.Get "alerts.yml" | fromYaml | toJson }}
{{- end }}
