# Two cellgates that count in the cellserver of kubernetes.yaml. Set the image's name and
# CELLGATE_TRUSTED_PROXIES below, store cellserver's password, then apply this file:
#
#     kubectl create secret generic cellgate --from-literal=password=PASSWORD
#     kubectl apply -f kubernetes-cellgate.yaml
#
# Proxies, in any namespace, need the label cellgate-client: "true". The Service has /check on port
# 8080 and gRPC on 8081. Changes to the ConfigMap take effect without a restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cellgate
data:
  api.yaml: |
    domain: api
    descriptors:
      - key: remote_address
        rate_limit: {name: per-client, rule: 600/1m burst 100}
    check:
      descriptors:
        - entries:
            - {key: remote_address, from: address}
---
apiVersion: v1
kind: Service
metadata:
  name: cellgate
spec:
  selector:
    app: cellgate
  ports:
    - name: http
      port: 8080
    - name: grpc
      port: 8081
      appProtocol: kubernetes.io/h2c
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cellgate
spec:
  replicas: 2
  selector:
    matchLabels:
      app: cellgate
  template:
    metadata:
      labels:
        app: cellgate
        cellserver-client: "true"
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # they would add variables that start with CELLGATE_ or REDIS_
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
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
                    app: cellgate
      containers:
        - name: cellgate
          image: cellgate:0.6.0
          env:
            - {name: CELLGATE_RULES, value: "/etc/cellgate"}
            - name: STORE_PASSWORD
              valueFrom:
                secretKeyRef: {name: cellgate, key: password}
            # Unlike a URL in CELLGATE_STORE, these take any password without escaping.
            - {name: REDIS_URL, value: "cellserver:6379"}
            - {name: REDIS_AUTH, value: "default:$(STORE_PASSWORD)"}
            # While the store is down, each pod allows this share of a limit: 1 / replicas.
            - {name: CELLGATE_LOCAL_SHARE, value: "0.5"}
            # After SIGTERM, serve on until the pod has left the Service's endpoints.
            - {name: CELLGATE_DRAIN_DELAY, value: "5s"}
            # The pods' address range, and a load balancer's. If it lacks a proxy, all its clients count
            # as one in /check.
            - {name: CELLGATE_TRUSTED_PROXIES, value: "10.0.0.0/8"}
            # Envoy keeps one connection. Ending it now and then spreads Envoys over new pods.
            - {name: GRPC_MAX_CONNECTION_AGE, value: "5m"}
            - {name: USE_PROMETHEUS, value: "true"}
            # Rules and profiles are for kubectl port-forward only.
            - {name: DEBUG_HOST, value: "127.0.0.1"}
            - {name: LOG_FORMAT, value: "json"}
          ports:
            - name: http
              containerPort: 8080
            - name: grpc
              containerPort: 8081
            - name: metrics
              containerPort: 9090
          # Neither probe depends on the store, since cellgate decides locally without it.
          livenessProbe:
            httpGet:
              path: /healthcheck
              port: http
            timeoutSeconds: 3
          readinessProbe:
            httpGet:
              path: /healthcheck
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
          resources:
            requests:
              cpu: 500m
              memory: 256Mi
            limits:
              memory: 256Mi # no limit for the CPU, which would only add pauses
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: rules
              mountPath: /etc/cellgate # without subPath, which would get no updates
      volumes:
        - name: rules
          configMap:
            name: cellgate
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cellgate
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: cellgate
---
# Whoever reaches cellgate can spend any client's quota.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cellgate
spec:
  podSelector:
    matchLabels:
      app: cellgate
  policyTypes: ["Ingress"]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              cellgate-client: "true"
      ports:
        - port: 8080
        - port: 8081
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 9090
