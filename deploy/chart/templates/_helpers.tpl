{{/* The labels of a program's pods. It takes a list of the root and the program's name. */}}
{{- define "cellserver.labels" -}}
{"app.kubernetes.io/name": {{ last . | quote }}, "app.kubernetes.io/instance": {{ (first .).Release.Name | quote }}}
{{- end }}

{{- define "cellserver.pods" -}}
{{ .Values.single | ternary 1 (mul .Values.masters (add1 .Values.replicas)) }}
{{- end }}

{{/* The variable that has a user's password. It takes a list of the root, the user and the variable's name. */}}
{{- define "cellserver.password" -}}
{{- $root := first . -}}
name: {{ last . }}
valueFrom:
  secretKeyRef: {name: {{ $root.Values.existingSecret | default $root.Release.Name | quote }}, key: {{ index . 1 }}}
{{- end }}

{{/* A map whose values are all strings, as labels and annotations need, although --set makes numbers of some. */}}
{{- define "cellserver.texts" -}}
{{- $texts := dict }}
{{- range $key, $value := . }}{{ $_ := set $texts $key (toString $value) }}{{ end }}
{{- toJson $texts }}
{{- end }}

{{/* What all pods have, and what all containers have. They meet the Pod Security level "restricted". */}}
{{- define "cellserver.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false # they would add variables that start with CELLGATE_ or REDIS_
imagePullSecrets: [{{ range .Values.imagePullSecrets }}{name: {{ quote . }}}, {{ end }}]
nodeSelector: {{ include "cellserver.texts" .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "cellserver.container" -}}
image: {{ .Values.image | quote }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The peer of a NetworkPolicy that may read the metrics. */}}
{{- define "cellserver.scrapers" -}}
{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ .Values.monitoring.namespace | quote }}}}}
{{- end }}
