{{- define "cellserver.conf" -}}
{{- $name := include "cellserver.name" . -}}
{{- /* Unlike the default, durable.conf keeps the AOF on under save "" too. */ -}}
include /etc/durable.conf
dir /data
bind * -::*
{{- if .Values.policies }}
policy-file /etc/cellserver/policies.conf
{{- end }}
# One shard takes about two cores, with the kernel's share.
shards 1
log-format json
metrics-port 9121
metrics-bind * -::*
{{- if not .Values.single }}
cluster-enabled yes
cluster-nodes {{- range until (include "cellserver.pods" . | int) }} {{ $name }}-{{ . }}.{{ $name }}-pods.{{ $.Release.Namespace }}.svc:6379{{ end }}
cluster-masters {{ int .Values.masters }}
cluster-node-timeout 3000
cluster-require-full-coverage no
masteruser node
# A rollout waits for a pod that is down.
shutdown-on-sigterm safe
{{- end }}
{{ .Values.config }}
{{- end -}}

apiVersion: v1
kind: ConfigMap
{{ include "cellserver.metadata" (list . (include "cellserver.name" .)) }}
data:
  cellserver.conf: |
    {{- include "cellserver.conf" . | nindent 4 }}
  {{- if .Values.policies }}
  policies.conf: {{ toJson .Values.policies }}
  {{- end }}
