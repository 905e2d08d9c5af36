# docs/operate/kubernetes.md explains how to install, change and back up a release.
# Turn things off with false or "", as described here. Some versions of Helm ignore null.

# The image that the Dockerfile builds. Give its whole name, or a map with any of registry, repository, tag, digest
# and pullPolicy. global.imageRegistry replaces the registry of a map. The default, cellserver:1.2.0, is never pulled
# unless pullPolicy says so. It works only if you have loaded it onto the machines, as with kind or minikube.
image: null
imagePullSecrets: [] # in addition to global.imagePullSecrets

# Objects are named RELEASE, or RELEASE-CHART in a subchart. nameOverride gives RELEASE-NAME, and
# fullnameOverride the whole name. The name is fixed after the installation.
nameOverride: ""
fullnameOverride: ""

# The policy file: --set-file policies=policies.conf. To remove it from a release, set it to false.
policies: null

# Further directives for every server, one a line. A change restarts the pods.
config: ""

# A Secret with a password under each of the keys admin, node, app, support, sync and cellgate.
# Without one, the chart generates a Secret with the release's name, unless that exists.
# Keys such as app-previous may hold a second password. The name may be a template.
existingSecret: ""

tls:
  # With true, clients and pods connect only by TLS.
  enabled: null
  # The Secret with the certificate, whose name may be a template, and its three keys.
  existingSecret: ""
  serverPublicKey: tls.crt
  serverKey: tls.key
  caPublicKey: ca.crt
  # A Secret or a ConfigMap that has caPublicKey instead, so that a renewal cannot change the authorities.
  caSecret: ""
  caConfigMap: ""
  # With true, the pods' certificate must also allow client authentication, and commands that you run inside a pod
  # need --cert /etc/tls/tls.crt --key /etc/tls/tls.key.
  requireClientCertificate: false
  # Cluster clients are sent to the pods' names instead of their addresses, which no certificate has.
  # The certificate must then be for *.NAME-pods.NAMESPACE.svc too, or for each such name.
  announceHostnames: false

standalone:
  # The Service NAME-standalone, for any Redis client. It exists while there is one master, unless this is false.
  enabled: null

# For NAME-standalone. It also takes labels, nodePort, appProtocol, clusterIP, loadBalancerClass,
# loadBalancerSourceRanges, externalTrafficPolicy and trafficDistribution. Without that Service, only labels
# and annotations are allowed, and go to the Service NAME, whose clients must reach the pods themselves.
service:
  type: ClusterIP # with any other, the NetworkPolicy lets everyone reach this port
  port: 6379
  annotations: {}

# The cluster has masters × (1 + replicas) pods, and at least three. With several masters, a master and all its
# replicas may end up in the same zone.
masters: 1
replicas: 2

# One pod instead of a cluster. It has no failover.
single: false

# Each pod needs a machine of its own. Turn this off only to try the chart on a smaller cluster, and lower cpu too.
onePodPerMachine: true

# How long a pod that is to stop may wait for another that is down: by default 600, or 60 with single.
# The cluster autoscaler grants no more than 600 by default. Karpenter deletes a pod one whole grace period before the
# deadline of its machine, so a higher value makes it delete the pod earlier.
terminationGracePeriodSeconds: null

# A drain evicts one server and one cellgate at a time. The next drain waits until the evicted server is ready again,
# so that server needs a machine that is in the zone of its volume and runs no other server.
podDisruptionBudget:
  enabled: true
  unhealthyPodEvictionPolicy: "" # for the servers

# For each server. There is no limit on the CPU, which would only add pauses.
cpu: 1
memory: 256Mi # the keys and clients get about 70% of it
storage: 4Gi # at least 6 times the memory plus 64Mi, and fixed after the installation
storageClass: ""
checkStorage: true # false accepts a smaller volume

# Only pods with the label cellserver-client: "true" reach the servers, and only those with
# cellgate-client: "true" reach cellgate. false turns that off. It also takes a map with enabled, and with
# further rules: extraIngress for servers and cellgate, and extraEgress for the servers, as a service mesh needs.
# networkPolicy: true

# For all objects, and for the StatefulSet and the Deployment.
commonLabels: {}
commonAnnotations: {}
workloadAnnotations: {}

# For all pods.
podLabels: {}
podAnnotations: {} # except those of the Job
nodeSelector: {}
tolerations: []
priorityClassName: ""
runtimeClassName: ""
serviceAccount:
  create: false
  name: ""
  annotations: {}
  automount: false
# Each field replaces that of the defaults, which meet the Pod Security level "restricted", and "" removes it.
# runAsUser, runAsGroup and fsGroup are 65532, except on OpenShift, which assigns them.
podSecurityContext: {}
securityContext: {}

# For the servers' pods.
resources: {} # these win over cpu and memory; a request for memory is also its limit, unless you give one
affinity: {} # in addition to onePodPerMachine
topologySpreadConstraints: [] # in place of the spread over zones
env: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
extraInitContainers: []
livenessProbe: {} # times and thresholds, such as periodSeconds
readinessProbe: {}

# The Job that checks config, policies and rules before each change.
check:
  resources: {}
  podAnnotations: {}

cellgate:
  # The rule file, which turns cellgate on: --set-file cellgate.rules=rules.yaml. false turns it off again.
  rules: null
  replicas: 2
  # The address ranges of your proxies and their load balancers, such as 10.244.0.0/16, or none. It is required if the
  # rules' check section uses the client's address. A client inside these ranges can claim any address.
  trustedProxies: ""
  # Further settings, such as CELLGATE_ON_FAILURE: closed
  env: {}
  # As for the servers, but with fixed ports. Proxies outside Kubernetes also need networkPolicy.extraIngress.
  service: {}
  podLabels: {}
  podAnnotations: {}
  resources: {}
  affinity: {}
  topologySpreadConstraints: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  extraInitContainers: []

console:
  # A host name, which turns on an Ingress for https://HOST/proxy/
  # The NetworkPolicy then lets every pod read the metrics.
  host: ""
  tlsSecret: ""
  ingressClass: ""
  annotations: {}

monitoring:
  # A PodMonitor and a PrometheusRule with the alerts. They need the Prometheus Operator.
  enabled: false
  # The labels by which your Prometheus selects them, such as release: kube-prometheus-stack
  labels: {}
  # The namespace from which the metrics can be read.
  namespace: monitoring
