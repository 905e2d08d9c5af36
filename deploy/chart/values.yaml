# docs/operate/kubernetes.md explains how to install, change and back up a release.

# The image that the Dockerfile builds, and the names of the Secrets to pull it with.
image: cellserver:0.7.0
imagePullSecrets: []

# The policy file: --set-file policies=policies.conf. To remove it from a release, set it to false.
policies: null

# Further directives for every server, one a line. A change restarts the pods.
config: ""

# A Secret with a password under each of the keys admin, node, app, support, sync and cellgate.
# Without one, the chart generates a Secret with the release's name, unless that exists.
existingSecret: ""

# The cluster has masters × (1 + replicas) pods, and at least three.
masters: 1
replicas: 2

# One pod instead of a cluster. Any Redis client can use it, but it has no failover.
single: false

# Each pod needs a machine of its own. Turn this off only to try the chart on a smaller cluster.
onePodPerMachine: true
nodeSelector: {}
tolerations: []

# For each server. There is no limit on the CPU, which would only add pauses.
cpu: 1
memory: 256Mi # the keys and clients get about 70% of it
storage: 4Gi # at least 12 times the memory, and fixed after the installation
storageClass: ""

# Only pods with the label cellserver-client: "true" reach the servers, and only those with
# cellgate-client: "true" reach cellgate.
networkPolicy: true

cellgate:
  # The rule file, which turns cellgate on: --set-file cellgate.rules=rules.yaml. false turns it off again.
  rules: null
  replicas: 2
  # The pods' address range, and a load balancer's. If it lacks a proxy, all its clients count as one.
  trustedProxies: 10.0.0.0/8
  # Further settings, such as CELLGATE_ON_FAILURE: closed
  env: {}

console:
  # A host name, which turns on an Ingress for https://HOST/proxy/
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
