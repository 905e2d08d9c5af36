{{- with .Values.console.host }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-console
spec:
  # One pod, because each shows its own charts and state, and the page asks again every few seconds.
  selector: {statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-0}
  ports:
    - {name: http, port: 9121}
---
# Only /proxy/ is published, because everything below it needs a sign-in, even the metrics.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $.Release.Name }}-console
  annotations: {{ include "cellserver.texts" $.Values.console.annotations }}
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
                name: {{ $.Release.Name }}-console
                port: {name: http}
{{- end }}
