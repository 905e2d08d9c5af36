{{- /* These refuse values that would lose keys, limits or passwords. An upgrade resets each value that it does not name. */}}
{{- $pods := include "cellserver.pods" . | int }}
{{- $manual := "See docs/operate/kubernetes.md." }}
{{- if and .Values.single (gt (int .Values.masters) 1) }}
{{- fail "single=true is one pod, so it cannot have several masters." }}
{{- end }}
{{- if and (not .Values.single) (lt $pods 3) }}
{{- fail "Automatic failover needs at least three pods: raise replicas, or set single=true." }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $masters := dig "metadata" "annotations" "cellserver/masters" 1 . | int }}
{{- $replicas := dig "metadata" "annotations" "cellserver/replicas" 0 . | int }}
{{- if lt $pods (int .spec.replicas) }}
{{- fail (printf "These values would remove %d of the %d pods, with their keys. %s" (sub .spec.replicas $pods) (int .spec.replicas) $manual) }}
{{- end }}
{{- if and (gt (int .spec.replicas) 1) (gt (max $masters $.Values.masters) 1) (ne $replicas (int $.Values.replicas)) }}
{{- fail (printf "With several masters, replicas must stay %d. %s" $replicas $manual) }}
{{- end }}
{{- $secret := dig "metadata" "annotations" "cellserver/secret" $.Release.Name . }}
{{- if and (not $.Values.existingSecret) (ne $secret $.Release.Name) }}
{{- fail (printf "These values would change all passwords. Add --reset-then-reuse-values or --set existingSecret=%s to keep them." $secret) }}
{{- end }}
{{- end }}

{{- if and (kindIs "invalid" .Values.policies) (dig "data" "policies.conf" "" (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name)) }}
{{- fail "These values have no policies. Add --reset-then-reuse-values to keep them, or --set policies=false to remove them." }}
{{- end }}
{{- if and (kindIs "invalid" .Values.cellgate.rules) (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-cellgate")) }}
{{- fail "These values have no cellgate.rules. Add --reset-then-reuse-values to keep cellgate, or --set cellgate.rules=false to remove it." }}
{{- end }}
