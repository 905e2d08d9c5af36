{{/* The rules of each user but default, by name. */}}
{{- define "cellserver.users" -}}
{{- range .Files.Get "users.acl" | trim | splitList "\n" }}
{{- $words := trim . | splitn " " 3 }}
{{ $words._1 }}: {{ quote $words._2 }}
{{- end }}
{{- if not .Values.single }}
node: on +cluster|bus +psync +replconf +ping +info
{{- end }}
{{- end }}

{{/*
The directives that depend on a pod's image, ports or volumes. They are not in the ConfigMap, because
during a rollout the pods of both revisions read that.
*/}}
{{- define "cellserver.arguments" -}}
{{- $tls := .Values.tls | default dict -}}
- --password-dir /etc/passwords
{{- range $user, $rules := include "cellserver.users" . | fromYaml }}
- --user {{ $user }} {{ $rules }}
{{- end }}
{{- if and (include "cellserver.hasStandalone" .) (not .Values.single) }}
- --{{ if $tls.enabled }}tls-{{ end }}standalone-port 6380
{{- end }}
{{- if $tls.enabled }}
- --port 0
- --tls-port 6379
- --tls-cert-file /etc/tls/tls.crt
- --tls-key-file /etc/tls/tls.key
- --tls-ca-cert-file /etc/tls/ca.crt
- --tls-auth-clients {{ if $tls.requireClientCertificate }}yes{{ else }}no{{ end }}
- --tls-auto-reload-interval 5
- --tls-cluster yes
- --tls-replication yes
{{- end }}
{{- end }}
