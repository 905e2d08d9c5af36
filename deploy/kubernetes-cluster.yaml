# A cluster of three masters with a replica each. It needs six machines. Set the image's name below,
# create the password, then apply this file. The Job at its end joins the pods into a cluster.
#
#     kubectl create secret generic cellserver-cluster --from-literal=password.conf="requirepass PASSWORD
#     masterauth PASSWORD"
#     kubectl apply -f kubernetes-cluster.yaml
#     kubectl wait --for=condition=complete --timeout=10m job/cellserver-cluster-create
#
# Clients need the label cellserver-client: "true" and a cluster-aware library, with
# cellserver-cluster:6379 as the seed address. Failover is automatic.
#
# A pod with a new volume is ready, but not in the cluster until you add it: see docs/operate/runbooks.md.
# Before you scale down, remove the nodes from the cluster: see docs/operate/cluster.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cellserver-cluster
data:
  node.conf: |
    include password.conf
    bind * -::*
    dir /data
    appendonly yes
    # After a crash, a limit can be whole again up to 5 seconds early. In return, most calls need no write.
    aof-min-ttl 5
    cluster-enabled yes
    cluster-node-timeout 3000
    # One shard takes about two cores, with the kernel's share.
    shards 1
    log-format json
    metrics-port 9121
    metrics-bind * -::*
  create.sh: |
    set -e
    REDISCLI_AUTH=$(sed -n 's/^requirepass //p' password.conf)
    export REDISCLI_AUTH
    for node in "$@"; do
      until redis-cli -e -u "redis://$node" PING; do sleep 1; done
    done
    # An existing cluster is only checked.
    if redis-cli -u "redis://$1" CLUSTER INFO | grep -q '^cluster_slots_assigned:0'; then
      redis-cli --cluster create "$@" --cluster-replicas 1 --cluster-yes
    fi
    redis-cli --cluster check "$1"
---
apiVersion: v1
kind: Service
metadata:
  name: cellserver-cluster
spec:
  selector:
    app: cellserver-cluster
  ports:
    - name: redis
      port: 6379
---
# Nodes look each other up by these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: cellserver-cluster-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: cellserver-cluster
  ports:
    - name: redis
      port: 6379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cellserver-cluster
spec:
  replicas: 6
  serviceName: cellserver-cluster-pods
  podManagementPolicy: Parallel # after a full stop, no pod is ready until a majority runs
  selector:
    matchLabels:
      app: cellserver-cluster
  template:
    metadata:
      labels:
        app: cellserver-cluster
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9121"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60 # for the failover and the last snapshot
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Required, because redis-cli pairs masters and replicas without knowing their machines.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: cellserver-cluster
      containers:
        - name: cellserver
          image: cellserver:0.6.0
          command:
            - /cellserver
            - /etc/cellserver/node.conf
            - --cluster-announce-ip
            - $(POD_IP)
            - --cluster-announce-hostname
            - $(POD_NAME).cellserver-cluster-pods.$(POD_NAMESPACE).svc
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: redis
              containerPort: 6379
            - name: metrics
              containerPort: 9121
          # The server answers /healthz from its first moment on, so a long load needs no startupProbe.
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            timeoutSeconds: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 3
          resources:
            requests:
              cpu: "1"
              memory: 256Mi
            limits:
              memory: 256Mi # maxmemory is 75% of it; no limit for the CPU, which would only add pauses
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/cellserver
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: cellserver-cluster
              - secret:
                  name: cellserver-cluster
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 4Gi # grows with the memory limit: see "Disk size" in docs/operate/persistence.md
---
# One pod at a time, since any two may be a master and its replica.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cellserver-cluster
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: cellserver-cluster
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cellserver-cluster
spec:
  podSelector:
    matchLabels:
      app: cellserver-cluster
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              cellserver-client: "true"
        - podSelector:
            matchLabels:
              app: cellserver-cluster
      ports:
        - port: 6379
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 9121
  egress:
    - to:
        - podSelector:
            matchLabels:
              app: cellserver-cluster
      ports:
        - port: 6379
    - ports: # DNS
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
---
# If this is interrupted halfway, send CLUSTER RESET HARD to each pod, delete the Job and apply again.
apiVersion: batch/v1
kind: Job
metadata:
  name: cellserver-cluster-create
spec:
  template:
    metadata:
      labels:
        cellserver-client: "true"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: create
          image: redis:7
          workingDir: /etc/cellserver
          command:
            - sh
            - create.sh
            - cellserver-cluster-0.cellserver-cluster-pods:6379
            - cellserver-cluster-1.cellserver-cluster-pods:6379
            - cellserver-cluster-2.cellserver-cluster-pods:6379
            - cellserver-cluster-3.cellserver-cluster-pods:6379
            - cellserver-cluster-4.cellserver-cluster-pods:6379
            - cellserver-cluster-5.cellserver-cluster-pods:6379
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: config
              mountPath: /etc/cellserver
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: cellserver-cluster
              - secret:
                  name: cellserver-cluster
