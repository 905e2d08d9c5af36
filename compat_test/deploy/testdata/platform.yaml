# What a platform team might set. TestChartTakesTheUsualValues reads it, and .ci/run validates the result.
global: {imageRegistry: mirror.example.com, imagePullSecrets: [global]}
image: {repository: team/cellserver, tag: 20261230, pullPolicy: Always}
imagePullSecrets: [{name: own}]
commonLabels: {cost: 12345678}
commonAnnotations: {owner: "a: \"b\"\n# {{ c }}"}
workloadAnnotations: {reload: true}
podLabels: {team: edge}
podAnnotations: {prometheus.io/scrape: false}
nodeSelector: {pool: 10000000}
priorityClassName: high
runtimeClassName: gvisor
serviceAccount: {create: true, annotations: {role: limits}}
podSecurityContext: {runAsUser: 1000680000, runAsGroup: null, fsGroup: 0}
securityContext: {readOnlyRootFilesystem: false}
resources: {limits: {cpu: 500m, memory: 400Mi}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack, labelSelector: {matchLabels: {app: db}}}]
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]
terminationGracePeriodSeconds: 1000000
livenessProbe: {failureThreshold: 9}
podDisruptionBudget: {unhealthyPodEvictionPolicy: AlwaysAllow}
env: {GOMEMLIMIT: 300000000}
extraEnv: [{name: TZ, value: UTC}]
extraVolumes: [{name: extra, emptyDir: {}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
extraContainers: [{name: sidecar, image: sidecar, securityContext: {runAsUser: 1000680000}}]
extraInitContainers: [{name: init, image: init}]
service: {type: LoadBalancer, port: 7000, annotations: {internal: true}, loadBalancerSourceRanges: [10.0.0.0/8]}
networkPolicy:
  extraIngress: [{ports: [{port: 15008}]}]
  extraEgress: [{ports: [{port: 15012}]}]
tls: {enabled: true, existingSecret: "{{ .Release.Name }}-tls", caPublicKey: root.pem}
check: {resources: {limits: {cpu: 200m}}}
cellgate:
  rules: "domain: api"
  env: {LOCAL_CACHE_SIZE_IN_BYTES: 10485760}
  podLabels: {team: gate}
  resources: {requests: {memory: 1Gi}}
  service: {type: NodePort}
