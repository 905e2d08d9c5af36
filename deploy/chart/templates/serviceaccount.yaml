{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
{{ include "cellserver.metadata" (list . (include "cellserver.serviceAccount" .) .Values.serviceAccount) }}
automountServiceAccountToken: {{ .Values.serviceAccount.automount | default false }}
{{- end }}
