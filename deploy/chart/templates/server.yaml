{{- $name := .Release.Name }}
{{- $labels := include "cellserver.labels" (list . "cellserver") }}
{{- $users := .Files.Get "users.acl" | trim | splitList "\n" }}
{{- if not .Values.single }}
{{- $users = append $users "user node on +cluster|bus +psync +replconf +ping +info" }}
{{- end -}}

# Clients begin here. It has only the pods that are ready, which those in no cluster are not.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: redis, port: 6379}
---
# Nodes look each other up by these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  annotations:
    cellserver/masters: {{ int .Values.masters | quote }}
    cellserver/replicas: {{ int .Values.replicas | quote }}
    cellserver/secret: {{ .Values.existingSecret | default $name | quote }}
spec:
  replicas: {{ include "cellserver.pods" . }}
  serviceName: {{ $name }}-pods
  podManagementPolicy: Parallel # after a full stop, no pod is ready until a majority runs
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0} # so that a pod that is deleted during a rollout comes back updated
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations:
        cellserver/config: {{ include "cellserver.conf" . | sha256sum | quote }} # policies need no restart
        prometheus.io/scrape: {{ not .Values.monitoring.enabled | quote }}
        prometheus.io/port: "9121"
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      # A pod of a cluster goes on serving for up to a day while another is down.
      terminationGracePeriodSeconds: {{ .Values.single | ternary 60 86400 }}
      {{- if .Values.onePodPerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $labels }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
      containers:
        - name: cellserver
          {{- include "cellserver.container" . | nindent 10 }}
          command:
            - /cellserver
            - /etc/cellserver/cellserver.conf
            - --requirepass
            - $(REDISCLI_AUTH)
            {{- range $users }}
            {{- $words := trim . | splitList " " }}
            - --user {{ rest $words | join " " }}
            - ">$({{ index $words 1 | upper }}_PASSWORD)"
            {{- end }}
            {{- if not .Values.single }}
            - --masterauth
            - $(NODE_PASSWORD)
            - --cluster-announce-ip
            - $(POD_IP)
            - --cluster-announce-hostname
            - $(POD_NAME).{{ $name }}-pods.{{ .Release.Namespace }}.svc
            {{- end }}
          env:
            # cellserver's commands, such as restore, take the password from this variable.
            - {{ include "cellserver.password" (list . "admin" "REDISCLI_AUTH") | indent 14 | trim }}
            {{- range $users }}
            {{- $user := index (splitList " " .) 1 }}
            - {{ include "cellserver.password" (list $ $user (print (upper $user) "_PASSWORD")) | indent 14 | trim }}
            {{- end }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: metrics, containerPort: 9121}
          # The server answers /healthz from its first moment on, so a long load needs no startupProbe.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 3
          resources:
            requests: {cpu: {{ quote .Values.cpu }}, memory: {{ .Values.memory }}}
            limits: {memory: {{ .Values.memory }}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/cellserver} # without subPath, which would get no updates
      volumes:
        - name: config
          configMap: {name: {{ quote $name }}}
  volumeClaimTemplates:
    - apiVersion: v1 # the API server would add these two, which Argo CD can take for a difference
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage }}}
{{- if not .Values.single }}
---
# One pod at a time, since any two may be a master and its replica.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
{{- end }}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote $name }}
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
      ports: [{port: 6379}]
    - ports: [{port: 9121}]
      {{- if not .Values.console.host }}{{/* An ingress controller may connect from anywhere. */}}
      from: [{{ include "cellserver.scrapers" . }}]
      {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels: {{ $labels }}
      ports: [{port: 6379}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}] # DNS
{{- end }}
