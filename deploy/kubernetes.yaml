# A master with a replica, each on its own node and volume. Put the name below under which your cluster finds the image, make the password,
# then apply this file:
#
#     kubectl create secret generic cellserver --from-literal=password.conf="requirepass PASSWORD
#     masterauth PASSWORD"
#     kubectl apply -f kubernetes.yaml
#
# Clients need the label cellserver-client: "true" and find the master at cellserver:6379. If its node is lost, the replica takes over
# when you say so; docs/operate/replication.md says what that may cost:
#
#     redis-cli -h cellserver-1.cellserver-pods -a PASSWORD REPLICAOF NO ONE
#     kubectl patch service cellserver -p '{"spec":{"selector":{"statefulset.kubernetes.io/pod-name":"cellserver-1"}}}'
#
# and move the line with replicaof below to the other file, so that a restart does not go back.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cellserver
data:
  cellserver-0.conf: |
    include common.conf
  cellserver-1.conf: |
    include common.conf
    replicaof cellserver-0.cellserver-pods 6379
  common.conf: |
    include password.conf
    bind * -::*
    dir /data
    # Without the AOF, a master that crashes rolls its replica back to its last snapshot.
    appendonly yes
    # After a crash, a limit can be whole again up to 5 seconds early. In return, most calls need no write.
    aof-min-ttl 5
    # One shard, whatever the node has: it takes about two cores with the kernel's share.
    shards 1
    log-format json
    metrics-port 9121
    metrics-bind * -::*
---
apiVersion: v1
kind: Service
metadata:
  name: cellserver
spec:
  selector:
    app: cellserver
    statefulset.kubernetes.io/pod-name: cellserver-0
  ports:
    - name: redis
      port: 6379
---
# Names for the single pods, also while they are not ready: the replica needs its master then.
apiVersion: v1
kind: Service
metadata:
  name: cellserver-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: cellserver
  ports:
    - name: redis
      port: 6379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cellserver
spec:
  replicas: 2
  serviceName: cellserver-pods
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: cellserver
  template:
    metadata:
      labels:
        app: cellserver
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9121"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60 # for the last snapshot
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: cellserver
      containers:
        - name: cellserver
          image: cellserver:0.6.0
          command: ["/cellserver", "/etc/cellserver/$(POD_NAME).conf"]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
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
                  name: cellserver
              - secret:
                  name: cellserver
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 4Gi # grows with the memory limit: see "Disk size" in docs/operate/persistence.md
---
# Draining nodes takes the master and the replica away one after the other.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cellserver
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: cellserver
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cellserver
spec:
  podSelector:
    matchLabels:
      app: cellserver
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              cellserver-client: "true"
        - podSelector:
            matchLabels:
              app: cellserver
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
              app: cellserver
      ports:
        - port: 6379
    - ports: # names
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
