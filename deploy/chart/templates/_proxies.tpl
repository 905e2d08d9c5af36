{{- /* This is not empty if /check uses the client's address. Envoy finds the address itself. The check Job reports rules
that are malformed. */}}
{{- define "cellserver.checksAddress" -}}
{{- $check := get (.Values.cellgate.rules | toString | fromYaml) "check" }}
{{- if kindIs "map" $check }}
{{- if $check.exempt }}true{{ end }}
{{- range $item := include "cellserver.maps" $check.descriptors | fromJsonArray }}
{{- range include "cellserver.maps" (list $item.when $item.unless) | fromJsonArray }}{{ if .address }}true{{ end }}{{ end }}
{{- $required := list }}
{{- range include "cellserver.maps" (list $item.when) | fromJsonArray }}
{{- if kindIs "map" .headers }}{{ $required = keys .headers | join " " | lower | splitList " " }}{{ end }}
{{- end }}
{{- range include "cellserver.maps" $item.entries | fromJsonArray }}
{{- /* A request that lacks the header counts by its address. */}}
{{- $mayLackHeader := and .header (not (hasKey . "default")) (not (has (toString .header | lower) $required)) }}
{{- if or $mayLackHeader (eq (toString .from | lower) "address") }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The maps in a value that should be a list of them, as JSON. */}}
{{- define "cellserver.maps" -}}
{{- $maps := list }}
{{- if kindIs "slice" . }}{{ range . }}{{ if kindIs "map" . }}{{ $maps = append $maps . }}{{ end }}{{ end }}{{ end }}
{{- toJson $maps }}
{{- end }}
