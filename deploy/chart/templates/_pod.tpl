{{/* What all pods have, and what all containers have. The defaults meet the Pod Security level "restricted". */}}
{{- define "cellserver.pod" -}}
{{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}{{/* OpenShift assigns the IDs. */}}
  {{- $security = merge $security (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
{{- end }}
{{- $secrets := list }}
{{- range concat (.Values.imagePullSecrets | default list) ((.Values.global).imagePullSecrets | default list) }}
  {{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end -}}
automountServiceAccountToken: {{ (.Values.serviceAccount).automount | default false }}
imagePullSecrets: {{ uniq $secrets | toJson }}
nodeSelector: {{ include "cellserver.texts" (list .Values.nodeSelector) }}
tolerations: {{ toJson .Values.tolerations }}
securityContext: {{ include "cellserver.override" (list $security .Values.podSecurityContext) }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.runtimeClassName }}
runtimeClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "cellserver.container" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ include "cellserver.image" . | quote }}
{{- with include "cellserver.pullPolicy" . }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ include "cellserver.override" (list $security .Values.securityContext) }}
{{- end }}

{{/* It takes a list of the default CPU and memory, and the user's resources. No default contradicts those. */}}
{{- define "cellserver.resources" -}}
{{- $own := last . | default dict | deepCopy }}
{{- $memory := ($own.limits).memory | default ($own.requests).memory | default (index . 1) }}
{{- $cpu := include "cellserver.text" (($own.limits).cpu | default (first .)) }}
{{- mergeOverwrite (dict "requests" (dict "cpu" $cpu "memory" $memory) "limits" (dict "memory" $memory)) $own | toJson }}
{{- end }}

{{/* The variable that has a user's password. It takes a list of the root, the user and the variable's name. */}}
{{- define "cellserver.password" -}}
{name: {{ last . }}, valueFrom: {secretKeyRef: {name: {{ include "cellserver.secret" (first .) | quote }}, key: {{ index . 1 }}}}}
{{- end }}

{{/* The volume with the certificates. It takes a list of the root, and whether the pod needs the private key. */}}
{{- define "cellserver.tlsVolume" -}}
{{- $tls := (first .).Values.tls -}}
- name: tls
  {{- if or $tls.caSecret $tls.caConfigMap }}
  projected:
    sources:
      - {{ if $tls.caSecret }}secret{{ else }}configMap{{ end }}:
          name: {{ tpl (or $tls.caSecret $tls.caConfigMap) (first .) | quote }}
          items:
            - {key: {{ $tls.caPublicKey | default "ca.crt" | quote }}, path: ca.crt}
      {{- if last . }}
      - secret:
          name: {{ tpl $tls.existingSecret (first .) | quote }}
          items:
            - {key: {{ $tls.serverPublicKey | default "tls.crt" | quote }}, path: tls.crt}
            - {key: {{ $tls.serverKey | default "tls.key" | quote }}, path: tls.key}
      {{- end }}
  {{- else }}
  secret:
    secretName: {{ tpl $tls.existingSecret (first .) | quote }}
    items:
      - {key: {{ $tls.caPublicKey | default "ca.crt" | quote }}, path: ca.crt}
      {{- if last . }}
      - {key: {{ $tls.serverPublicKey | default "tls.crt" | quote }}, path: tls.crt}
      - {key: {{ $tls.serverKey | default "tls.key" | quote }}, path: tls.key}
      {{- end }}
  {{- end }}
{{- end }}
