{{/*
After helm upgrade --reuse-values, the defaults in values.yaml are those of the earlier chart. So the
templates must work without any value that 0.6.0 lacked: (.Values.tls).enabled is empty if tls is missing.
*/}}

{{- define "cellserver.pods" -}}
{{ .Values.single | ternary 1 (mul .Values.masters (add1 .Values.replicas)) }}
{{- end }}

{{/* It takes a boolean, a map with enabled, or nothing, and is empty if that says false. */}}
{{- define "cellserver.isOn" -}}
{{- if kindIs "map" . }}{{ include "cellserver.isOn" .enabled }}{{ else if ne (toString .) "false" }}true{{ end }}
{{- end }}

{{/*
false turns it off, and so does a null that Helm passes on. values.yaml has no default, because Helm
warns if a map replaces a boolean.
*/}}
{{- define "cellserver.hasNetworkPolicy" -}}
{{- if not (and (hasKey .Values "networkPolicy") (kindIs "invalid" .Values.networkPolicy)) }}
{{- include "cellserver.isOn" .Values.networkPolicy }}
{{- end }}
{{- end }}

{{/* Whether there is a Service for clients that are not in cluster mode. */}}
{{- define "cellserver.hasStandalone" -}}
{{- if eq (int .Values.masters) 1 }}
{{- include "cellserver.isOn" .Values.standalone }}
{{- end }}
{{- end }}

{{- define "cellserver.clusterAddress" -}}
{{ include "cellserver.name" . }}.{{ .Release.Namespace }}.svc:6379
{{- end }}

{{- define "cellserver.image" -}}
{{- $image := .Values.image | default dict }}
{{- if kindIs "string" $image }}{{ $image }}{{ else }}
  {{- with (.Values.global).imageRegistry | default $image.registry }}{{ . }}/{{ end }}
  {{- $image.repository | default "cellserver" }}:{{ include "cellserver.text" ($image.tag | default .Chart.AppVersion) }}
  {{- with $image.digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}

{{/* The default image is never pulled, because a name without a registry could lead to somebody else's image. */}}
{{- define "cellserver.pullPolicy" -}}
{{- $image := .Values.image | default dict }}
{{- if kindIs "map" $image }}
  {{- $isChosen := or (.Values.global).imageRegistry $image.registry $image.repository $image.digest }}
  {{- if $image.pullPolicy }}{{ $image.pullPolicy }}{{ else if not $isChosen }}Never{{ end }}
{{- end }}
{{- end }}

{{/* A value as text. toString would write a large number from a values file as 1.048576e+07. */}}
{{- define "cellserver.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* It merges a list of maps, of which the last wins, into one whose values are all strings. */}}
{{- define "cellserver.texts" -}}
{{- $texts := dict }}
{{- range compact . }}{{ range $key, $value := . }}{{ $_ := set $texts $key (include "cellserver.text" $value) }}{{ end }}{{ end }}
{{- toJson $texts }}
{{- end }}

{{/*
It takes a list of the defaults and the user's map, in which "" removes a default. So does null, but
some versions of Helm drop that before a template sees it.
*/}}
{{- define "cellserver.override" -}}
{{- $all := first . }}
{{- range $key, $value := last . | default dict }}
  {{- if or (kindIs "invalid" $value) (eq (toString $value) "") }}{{ $_ := unset $all $key }}{{ else }}{{ $_ := set $all $key $value }}{{ end }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The bytes in a quantity such as 1.5Gi. */}}
{{- define "cellserver.bytes" -}}
{{- $text := include "cellserver.text" . }}
{{- $unit := regexFind "[mkKMGT]i?$" $text }}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 }}
{{- mulf (trimSuffix $unit $text) (get $units $unit) | int64 }}
{{- end }}

{{/* A warning if the volume is smaller than docs/operate/persistence.md asks for, with maxmemory at 75%. */}}
{{- define "cellserver.storageWarning" -}}
{{- $memory := (include "cellserver.resources" (list .Values.cpu .Values.memory .Values.resources) | fromJson).limits.memory }}
{{- $needed := include "cellserver.bytes" $memory | mul 6 | add 0x4000000 }}
{{- if and (include "cellserver.isOn" .Values.checkStorage) (lt (include "cellserver.bytes" .Values.storage | int64) $needed) -}}
With {{ include "cellserver.text" $memory }} of memory, a server can fill its volume of {{ .Values.storage }}: it needs storage={{ divf $needed 0x40000000 | ceil }}Gi.
{{- end }}
{{- end }}

{{/* The fields of a Service's spec among the user's values for it. */}}
{{- define "cellserver.serviceSpec" -}}
{{- range $key, $value := omit (. | default dict) "labels" "annotations" "port" "nodePort" "appProtocol" }}
{{- if $value }}
  {{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/*
It takes the installed StatefulSet, and fails if someone else owns its number of pods, as after kubectl
scale. Helm 4's server-side apply would fail too, but only after it has changed the ConfigMap.
*/}}
{{- define "cellserver.refuseScaled" -}}
{{- $isApplied := false }}
{{- range .metadata.managedFields }}
  {{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $isApplied = true }}{{ end }}
{{- end }}
{{- range $i, $owner := .metadata.managedFields }}
  {{- if and $isApplied (ne .manager "helm") (hasKey (dig "fieldsV1" "f:spec" dict $owner) "f:replicas") }}
    {{- $path := print "/metadata/managedFields/" $i }}
    {{- $patch := list (dict "op" "test" "path" (print $path "/manager") "value" .manager) (dict "op" "remove" "path" $path) }}
    {{- $remedy := printf "kubectl --namespace %s patch statefulset %s --type json -p '%s'" $.metadata.namespace $.metadata.name (toJson $patch) }}
    {{- fail (printf "%s has set the number of pods, so Helm cannot change it. This hands it back, and restarts nothing: %s" .manager $remedy) }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Whether a certificate has one of some DNS names. It takes a list of the PEM text and the names. Helm
cannot parse it, but in DER a name follows its length, which tells it from the start of a longer one.
*/}}
{{- define "cellserver.certifies" -}}
{{- $der := first . | regexFind "BEGIN CERTIFICATE-----[^-]+" | trimPrefix "BEGIN CERTIFICATE-----" | nospace | b64dec }}
{{- range rest . }}
  {{- if contains (printf "%02x%x" (len .) .) (printf "%x" $der) }}true{{ end }}
{{- end }}
{{- end }}
