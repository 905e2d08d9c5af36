{{- if include "cellserver.hasNetworkPolicy" . }}
{{- $name := include "cellserver.name" . }}
{{- $labels := include "cellserver.labels" (list . "cellserver") }}
{{- $own := kindIs "map" .Values.networkPolicy | ternary .Values.networkPolicy dict }}
{{- $scrapers := printf "[{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %q}}}]" .Values.monitoring.namespace -}}

apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "cellserver.metadata" (list . $name) }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {cellserver-client: "true"}
        - podSelector:
            matchLabels: {{ $labels }}
      ports: [{port: 6379}, {port: 6380}]
    - ports: [{port: 9121}]
      {{- if not .Values.console.host }}{{/* An ingress controller may connect from anywhere. */}}
      from: {{ $scrapers }}
      {{- end }}
    {{- if ne ((.Values.service).type | default "ClusterIP") "ClusterIP" }}{{/* So may a load balancer. */}}
    - ports: [{port: {{ .Values.single | ternary 6379 6380 }}}]
    {{- end }}
    {{- with $own.extraIngress }}{{ toYaml . | nindent 4 }}{{ end }}
  egress:
    - to:
        - podSelector:
            matchLabels: {{ $labels }}
      ports: [{port: 6379}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}] # DNS
    {{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
    - ports: [{port: 5353, protocol: UDP}, {port: 5353, protocol: TCP}] # OpenShift's DNS
    {{- end }}
    {{- with $own.extraEgress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- if .Values.cellgate.rules }}
---
# Whoever reaches cellgate can spend any client's quota.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "cellserver.metadata" (list . (print $name "-cellgate")) }}
spec:
  podSelector:
    matchLabels: {{ include "cellserver.labels" (list . "cellgate") }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {cellgate-client: "true"}
      ports: [{port: 8080}, {port: 8081}]
    - from: {{ $scrapers }}
      ports: [{port: 9090}]
    {{- with $own.extraIngress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
{{- end }}
