{{- $name := include "cellserver.name" . }}
{{- with .Values.console.host }}
apiVersion: v1
kind: Service
{{ include "cellserver.metadata" (list $ (print $name "-console")) }}
spec:
  # One pod, because each shows its own charts and state, and the page asks again every few seconds.
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-0}
  ports:
    - {name: http, port: 9121}
---
# Only /proxy/ is published, because everything below it needs a sign-in, even the metrics.
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "cellserver.metadata" (list $ (print $name "-console") $.Values.console) }}
spec:
  {{- with $.Values.console.ingressClass }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote . }}]
      {{- with $.Values.console.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote . }}
      http:
        paths:
          - path: /proxy
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}-console
                port: {name: http}
{{- end }}
