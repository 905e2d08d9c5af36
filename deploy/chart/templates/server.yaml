{{- $name := include "cellserver.name" . }}
{{- $labels := include "cellserver.labels" (list . "cellserver") }}
{{- $secret := include "cellserver.secret" . }}
{{- $users := include "cellserver.users" . | fromYaml | keys | sortAlpha }}
{{- $tls := (.Values.tls).enabled | default false }}
{{- $forGuards := dict "cellserver/masters" .Values.masters "cellserver/replicas" .Values.replicas "cellserver/secret" $secret "cellserver/chart" .Chart.Name "cellserver/tls" $tls -}}

apiVersion: apps/v1
kind: StatefulSet
{{ include "cellserver.metadata" (list . $name (dict "annotations" .Values.workloadAnnotations) (dict "annotations" $forGuards)) }}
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
      {{- $scraping := dict "prometheus.io/scrape" (not .Values.monitoring.enabled) "prometheus.io/port" 9121 }}
      {{- $restart := dict "cellserver/config" (include "cellserver.conf" . | sha256sum) }}{{/* Policies need no restart. */}}
      labels: {{ include "cellserver.texts" (list .Values.commonLabels .Values.podLabels (fromJson $labels)) }}
      annotations: {{ include "cellserver.texts" (list $scraping .Values.podAnnotations $restart) }}
    spec:
      {{- include "cellserver.pod" . | nindent 6 }}
      {{- with include "cellserver.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      enableServiceLinks: false # they would add variables that start with CELLGATE_ or REDIS_
      {{- if $tls }}
      # Commands in a pod need a name that the certificate has, and must work while no pod is ready.
      hostAliases: [{ip: 127.0.0.1, hostnames: ["{{ $name }}.{{ .Release.Namespace }}.svc"]}]
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default (.Values.single | ternary 60 600) | int }}
      {{- $affinity := .Values.affinity | default dict | deepCopy }}
      {{- if .Values.onePodPerMachine }}
      {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromJson $labels)) }}
      {{- $terms := append (dig "podAntiAffinity" $required list $affinity) $apart }}
      {{- $affinity = mergeOverwrite $affinity (dict "podAntiAffinity" (dict $required $terms)) }}
      {{- end }}
      affinity: {{ toJson $affinity }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}{{ toYaml . | nindent 8 }}{{ else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      {{- with .Values.extraInitContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      containers:
        - name: cellserver
          {{- include "cellserver.container" . | nindent 10 }}
          command:
            - /cellserver
            - /etc/cellserver/cellserver.conf
            {{- include "cellserver.arguments" . | nindent 12 }}
            {{- if not .Values.single }}
            - --cluster-announce-ip
            - $(POD_IP)
            - --cluster-announce-hostname
            - $(POD_NAME).{{ $name }}-pods.{{ .Release.Namespace }}.svc
            {{- if and $tls .Values.tls.announceHostnames }}
            - --cluster-preferred-endpoint-type hostname
            {{- end }}
            {{- end }}
          env:
            # For cellserver's commands, such as restore.
            - {{ include "cellserver.password" (list . "admin" "REDISCLI_AUTH") }}
            {{- if $tls }}
            - {name: CELLSERVER_URL, value: "rediss://{{ include "cellserver.clusterAddress" . }}"}
            - {name: SSL_CERT_FILE, value: /etc/tls/ca.crt}
            {{- end }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            {{- range $key, $value := .Values.env }}
            - {name: {{ quote $key }}, value: {{ include "cellserver.text" $value | toJson }}}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: redis, containerPort: 6379}
            {{- if and (include "cellserver.hasStandalone" .) (not .Values.single) }}
            - {name: standalone, containerPort: 6380}
            {{- end }}
            - {name: metrics, containerPort: 9121}
          # The server answers /healthz from its first moment on, so a long load needs no startupProbe.
          # One that hangs is killed after the probe's own grace period, and not the pod's.
          {{- $live := fromYaml "{httpGet: {path: /healthz, port: metrics}, timeoutSeconds: 3, terminationGracePeriodSeconds: 30}" }}
          {{- $ready := fromYaml "{httpGet: {path: /readyz, port: metrics}, timeoutSeconds: 3, periodSeconds: 2}" }}
          livenessProbe: {{ include "cellserver.override" (list $live .Values.livenessProbe) }}
          readinessProbe: {{ include "cellserver.override" (list $ready .Values.readinessProbe) }}
          {{- if not .Values.single }}
          # A pod serves on until it has left the Services' endpoints, so no client reconnects to a closed port.
          lifecycle:
            preStop:
              exec: {command: [/bin/sleep, "5"]}
          {{- end }}
          resources: {{ include "cellserver.resources" (list .Values.cpu .Values.memory .Values.resources) }}
          volumeMounts: # without subPath, which would get no updates
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/cellserver}
            - {name: passwords, mountPath: /etc/passwords}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/tls}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ quote $name }}}
        - name: passwords
          projected:
            sources:
              {{- range $suffix := list "" "-previous" }}
              - secret:
                  name: {{ quote $secret }}
                  optional: {{ ne $suffix "" }}
                  items:
                    - {key: admin{{ $suffix }}, path: default{{ $suffix }}}
                    {{- range $users }}
                    - {key: {{ . }}{{ $suffix }}, path: {{ . }}{{ $suffix }}}
                    {{- end }}
              {{- end }}
        {{- if $tls }}{{ include "cellserver.tlsVolume" (list . true) | nindent 8 }}{{ end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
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
{{- if and (not .Values.single) (include "cellserver.isOn" .Values.podDisruptionBudget) }}
---
# One pod at a time, since any two may be a master and its replica.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "cellserver.metadata" (list . $name) }}
spec:
  maxUnavailable: 1
  {{- with (.Values.podDisruptionBudget).unhealthyPodEvictionPolicy }}
  unhealthyPodEvictionPolicy: {{ . }}
  {{- end }}
  selector:
    matchLabels: {{ $labels }}
{{- end }}
