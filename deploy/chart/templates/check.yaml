{{- $name := print (include "cellserver.name" .) "-check" }}
{{- $hook := dict "annotations" (dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}

{{- $checks := dict "config" (concat (list "/cellserver" "check" "--config" "/check/cellserver.conf") (include "cellserver.arguments" . | fromYamlArray)) }}
{{- if .Values.policies }}
{{- $_ := set $checks "policies" (list "/cellserver" "check" "/check/policies.conf") }}
{{- end }}
{{- if .Values.cellgate.rules }}
{{- $_ := set $checks "rules" (list "/cellgate" "validate" "/check/rules.yaml") }}
{{- end }}

{{- /* Argo CD and rollbacks get past guards.yaml. But a pod's variables say which Services exist. */}}
{{- if gt (int .Values.masters) 1 }}
{{- $variable := print (include "cellserver.name" . | upper | replace "-" "_") "_STANDALONE_SERVICE_HOST" }}
{{- $_ := set $checks "masters" (list "/bin/sh" "-c" (printf `[ -z "$%s" ] || { echo %q; exit 1; }` $variable (include "cellserver.standaloneInUse" .))) }}
{{- with $checks.rules }}{{/* cellgate would take some of those variables for its own. */}}
{{- $_ := set $checks "rules" (concat (list "/bin/env" "-i") .) }}
{{- end }}
{{- end -}}

# A faulty configuration, policy or rule file, or an image that cannot be pulled, fails here, before anything
# changes. The Job uses no Secret and no volume of the user's, since a parent chart would create those after it.
apiVersion: v1
kind: ConfigMap
{{ include "cellserver.metadata" (list . $name $hook (dict "annotations" (dict "helm.sh/hook-weight" "-1"))) }}
data:
  cellserver.conf: {{ regexReplaceAll "(?im)^[ \t]*(include|dir)[ \t]" (include "cellserver.conf" .) "# ${0}" | toJson }}
  policies.conf: {{ .Values.policies | default "" | toJson }}
  rules.yaml: {{ .Values.cellgate.rules | default "" | toJson }}
---
apiVersion: batch/v1
kind: Job
{{ include "cellserver.metadata" (list . $name $hook (dict "annotations" (dict "helm.sh/hook-output-log-policy" "hook-failed"))) }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900 # for an image that cannot be pulled, since Argo CD would wait for ever
  template:
    metadata:
      # A sidecar, such as a service mesh's, would keep the Job from ending. So it has no podAnnotations.
      labels: {{ include "cellserver.texts" (list .Values.commonLabels .Values.podLabels (dict "sidecar.istio.io/inject" false)) }}
      annotations: {{ include "cellserver.texts" (list (dict "linkerd.io/inject" "disabled") (.Values.check).podAnnotations) }}
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      {{- with include "cellserver.serviceAccount" . }}{{ if lookup "v1" "ServiceAccount" $.Release.Namespace . }}
      serviceAccountName: {{ quote . }}
      {{- end }}{{ end }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity: {nodeAffinity: {{ toJson . }}}
      {{- end }}
      enableServiceLinks: {{ hasKey $checks "masters" }}
      restartPolicy: Never
      containers:
        {{- range $check, $command := $checks }}
        - name: {{ $check }}
          {{- include "cellserver.container" $ | nindent 10 }}
          command: {{ toJson $command }}
          resources: {{ include "cellserver.resources" (list "100m" "128Mi" ($.Values.check).resources) }}
          volumeMounts:
            - {name: check, mountPath: /check}
        {{- end }}
      volumes:
        - name: check
          configMap: {name: {{ $name }}}
