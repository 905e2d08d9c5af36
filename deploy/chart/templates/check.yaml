{{- define "cellserver.hook" -}}
name: {{ .Release.Name }}-check
annotations:
  helm.sh/hook: pre-install,pre-upgrade,pre-rollback
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $checks := dict "image" (list "/cellserver" "--version") }}
{{- if .Values.policies }}
{{- $checks = dict "policies" (list "/cellserver" "check" "/check/policies.conf") }}
{{- end }}
{{- if .Values.cellgate.rules }}
{{- $_ := set $checks "rules" (list "/cellgate" "validate" "/check/rules.yaml") }}
{{- end -}}

# A faulty policy or rule file, or an image that cannot be pulled, fails here, before anything changes.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "cellserver.hook" . | nindent 2 }}
    helm.sh/hook-weight: "-1"
data:
  policies.conf: {{ .Values.policies | default "" | toJson }}
  rules.yaml: {{ .Values.cellgate.rules | default "" | toJson }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "cellserver.hook" . | nindent 2 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900 # for an image that cannot be pulled, since Argo CD would wait for ever
  template:
    metadata:
      # A service mesh's sidecar would keep the Job from ending.
      labels: {sidecar.istio.io/inject: "false"}
      annotations: {linkerd.io/inject: disabled}
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        {{- range $name, $command := $checks }}
        - name: {{ $name }}
          {{- include "cellserver.container" $ | nindent 10 }}
          command: {{ toJson $command }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: check, mountPath: /check}
        {{- end }}
      volumes:
        - name: check
          configMap: {name: {{ .Release.Name }}-check}
