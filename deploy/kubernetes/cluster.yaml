# A cluster with one shard group of two nodes. Apply `nats.yaml` first.
#
#   kubectl create secret generic mayfly --from-literal=password="$(head -c 32 /dev/urandom | base64)"
#   kubectl apply --filename deploy/kubernetes/cluster.yaml
#
# Clients connect to mayfly-cluster:6379, as a Redis Cluster or as a Sentinel with the master name "main".
# A full group evicts only the proxy's entries and declared caches: set MAYFLY_CACHE_RULE to "answer:* evict=yes" for yours.
# To move the primary before draining its machine, send CLUSTER FAILOVER to the replica.
# For another group, copy the StatefulSet and the PodDisruptionBudget with its number, then run `mayfly cluster add-group`.
apiVersion: v1
kind: Service
metadata:
  name: mayfly-cluster
spec:
  selector:
    app.kubernetes.io/name: mayfly-cluster
  ports:
    - name: redis
      port: 6379
      targetPort: redis
    - name: http
      port: 7171
      targetPort: http
    - name: proxy
      port: 7272
      targetPort: proxy
---
# Gives each node the name that it announces.
apiVersion: v1
kind: Service
metadata:
  name: mayfly-nodes
spec:
  clusterIP: None
  # A new primary must be reachable before its next readiness probe.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: mayfly-cluster
  ports:
    - name: redis
      port: 6379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mayfly-group-1
spec:
  serviceName: mayfly-nodes
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: mayfly-cluster
      mayfly-group: "1"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mayfly-cluster
        mayfly-group: "1"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Covers the preStop hook, 25 s for the proxy's running answers, and stopping.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: mayfly-cluster
                  mayfly-group: "1"
      containers:
        - name: mayfly
          image: mayfly
          ports:
            - name: redis
              containerPort: 6379
            - name: http
              containerPort: 7171
            - name: proxy
              containerPort: 7272
          envFrom:
            - configMapRef: { name: mayfly-proxy, optional: true }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: NATS_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: mayfly-nats
                  key: password
            - name: MAYFLY_CLUSTER
              value: nats://mayfly:$(NATS_PASSWORD)@mayfly-nats-0.mayfly-nats:4222,nats://mayfly-nats-1.mayfly-nats:4222,nats://mayfly-nats-2.mayfly-nats:4222
            - name: MAYFLY_CLUSTER_GROUP
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['mayfly-group']
            - name: MAYFLY_CLUSTER_ANNOUNCE
              value: $(POD_NAME).mayfly-nodes.$(POD_NAMESPACE).svc:6379
            - name: MAYFLY_REQUIREPASS
              valueFrom:
                secretKeyRef:
                  name: mayfly
                  key: password
            - name: MAYFLY_PROXY_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: mayfly-proxy
                  key: password
                  optional: true
            - name: MAYFLY_WORKERS
              valueFrom:
                resourceFieldRef:
                  resource: requests.cpu
            - name: MAYFLY_MEMORY_LIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
            # The server cannot see the size limit of a volume.
            - name: MAYFLY_TABLE_DISK_LIMIT
              value: 10gb
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
          # Keeps the ports open until the Service has stopped sending connections.
          lifecycle:
            preStop:
              exec:
                command: ["sleep", "5"]
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - name: data
              mountPath: /data
  # The group's tables and a temporary snapshot fit. A node that loses its volume downloads the tables again.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 20Gi
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mayfly-group-1
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: mayfly-cluster
      mayfly-group: "1"
---
# Only pods of this namespace with the label `mayfly-client: "true"` reach the nodes, and so does `mayfly cluster` on a node.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mayfly-cluster
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: mayfly-cluster
  policyTypes:
    - Ingress
  ingress:
    - from:
        - podSelector:
            matchLabels:
              mayfly-client: "true"
        # This admits all pods of one other namespace, such as Prometheus's or a client's:
        # - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: mayfly-cluster
      ports:
        - port: redis
        - port: http
        - port: proxy
