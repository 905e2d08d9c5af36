{{- if .Values.monitoring.enabled }}
{{- $name := include "cellserver.name" . -}}

apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "cellserver.metadata" (list . $name .Values.monitoring) }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ quote $name }}}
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
{{ include "cellserver.metadata" (list . $name .Values.monitoring) }}
spec: {{ .Files.Get "alerts.yml" | fromYaml | toJson }}
{{- end }}
