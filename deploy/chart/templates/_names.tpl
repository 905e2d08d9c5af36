{{/*
The name of the StatefulSet, with which all other names begin. It is computed once, because that may
take lookups. A subchart adds its own name to the release's, which its parent probably uses.
*/}}
{{- define "cellserver.name" -}}
{{- if not .cellserverName }}
  {{- $name := .Release.Name }}
  {{- $suffix := .Values.nameOverride | default (.Chart.Name | lower | replace "_" "-") }}
  {{- $long := contains $suffix $name | ternary $name (print $name "-" $suffix) }}
  {{- if or .Values.fullnameOverride .Values.nameOverride }}
    {{- $name = .Values.fullnameOverride | default $long }}
  {{- else if and (contains "/charts/" .Template.BasePath) (ne $long $name) }}
    {{- $name = include "cellserver.subchartName" (list . $long) }}
  {{- end }}
  {{- $_ := set . "cellserverName" $name }}
{{- end }}
{{- .cellserverName }}
{{- end }}

{{/*
In 0.6.0 a subchart had just the release's name, and such a release keeps it. Argo CD has no lookups, so
there values that could be those of 0.6.0 keep it too. With enabled, which 0.6.0 refused, the user has
to choose, or adding that value would rename a release.
*/}}
{{- define "cellserver.subchartName" -}}
{{- $root := first . }}
{{- $short := $root.Release.Name }}
{{- if include "cellserver.isInstalled" . }}
  {{- last . }}
{{- else if include "cellserver.isInstalled" (list $root $short) }}
  {{- $short }}
{{- else if and (include "cellserver.mayExistUnseen" $root) (not (hasKey $root.Values "enabled")) }}
  {{- $short }}
{{- else if include "cellserver.mayExistUnseen" $root }}
  {{- fail (printf "The chart cannot see what is installed. Set %s.fullnameOverride to %s if the servers already have that name, and otherwise to %s." $root.Chart.Name $short (last .)) }}
{{- else }}
  {{- last . }}
{{- end }}
{{- end }}

{{/*
Whether this may be an upgrade by Argo CD or helm template, which have no lookups and need existingSecret.
An API server answers with a list even if that has no items, or the namespace does not exist yet.
*/}}
{{- define "cellserver.mayExistUnseen" -}}
{{- if and .Values.existingSecret (not (lookup "apps/v1" "StatefulSet" .Release.Namespace "")) }}true{{ end }}
{{- end }}

{{/* Whether this chart has servers of some name, or has left their volumes. It takes the root and the name. */}}
{{- define "cellserver.isInstalled" -}}
{{- $root := first . }}
{{- $notes := lookup "apps/v1" "StatefulSet" $root.Release.Namespace (last .) | dig "metadata" "annotations" dict }}
{{- if hasKey $notes "cellserver/masters" }}
  {{- if has (get $notes "cellserver/chart") (list "" $root.Chart.Name) }}true{{ end }}
{{- else }}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace (print "data-" (last .) "-0") }}
  {{- if dig "metadata" "labels" "app.kubernetes.io/name" "" $claim | eq "cellserver" }}true{{ end }}
{{- end }}
{{- end }}

{{- define "cellserver.secret" -}}
{{ tpl (.Values.existingSecret | default "") . | default (include "cellserver.name" .) }}
{{- end }}

{{- define "cellserver.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default ((.Values.serviceAccount).create | empty | ternary "" (include "cellserver.name" .)) }}
{{- end }}

{{/* The labels that select a program's pods. It takes a list of the root and the program's name. */}}
{{- define "cellserver.labels" -}}
{"app.kubernetes.io/name": {{ last . | quote }}, "app.kubernetes.io/instance": {{ include "cellserver.name" (first .) | quote }}}
{{- end }}

{{/* An object's metadata. It takes a list of the root, the name, and any maps with labels and annotations. */}}
{{- define "cellserver.metadata" -}}
{{- $root := first . }}
{{- $labels := list (include "cellserver.labels" (list $root "cellserver") | fromJson) $root.Values.commonLabels }}
{{- $annotations := list $root.Values.commonAnnotations }}
{{- range rest . | rest | compact }}
  {{- $labels = append $labels .labels }}
  {{- $annotations = append $annotations .annotations }}
{{- end -}}
metadata:
  name: {{ index . 1 | quote }}
  labels: {{ include "cellserver.texts" $labels }}
  annotations: {{ include "cellserver.texts" $annotations }}
{{- end }}
