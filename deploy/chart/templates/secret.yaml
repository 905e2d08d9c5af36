{{- $name := include "cellserver.secret" . }}
{{- $keys := list "admin" "node" "app" "support" "sync" "cellgate" }}
{{- with lookup "v1" "Secret" .Release.Namespace $name }}
{{- $data := .data | default dict }}
{{- range $keys }}
{{- if not (get $data .) }}
{{- fail (printf "The Secret %s has no password under the key %s." $name .) }}
{{- end }}
{{- range list . (print . "-previous") }}
{{- if get $data . | b64dec | regexMatch "[\r\n]$" }}
{{- fail (printf "In the Secret %s, the password under the key %s ends in a newline. Write it with printf or echo -n." $name .) }}
{{- end }}
{{- end }}
{{- end }}
{{- else }}
{{- if not .Values.existingSecret }}
# As a hook, the Secret is no part of a revision. So a rollback brings back no old password, and like
# the volumes it outlasts the release.
apiVersion: v1
kind: Secret
{{ include "cellserver.metadata" (list . $name (dict "annotations" (dict "helm.sh/hook" "pre-install,pre-upgrade"))) }}
data:
  {{- range $keys }}
  {{ . }}: {{ randAlphaNum 32 | b64enc | quote }}
  {{- end }}
{{- end }}
{{- end }}
