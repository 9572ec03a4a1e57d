# Three NATS servers with JetStream, which store the replication log of `cluster.yaml`.
# Acknowledged writes survive the loss of a machine only with NATS 2.12 or later and `sync_interval: always`.
#
#   kubectl create secret generic mayfly-nats --from-literal=password="p$(head -c 24 /dev/urandom | od -An -tx1 | tr -d ' \n')"
#   kubectl apply --filename deploy/kubernetes/nats.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mayfly-nats
data:
  nats.conf: |
    server_name: $POD_NAME
    port: 4222
    http: 8222
    max_payload: 8MB
    lame_duck_duration: 30s
    authorization { user: mayfly, password: $NATS_PASSWORD }
    jetstream { store_dir: /data, max_file_store: 112GB, sync_interval: always }
    cluster {
      name: mayfly
      port: 6222
      no_advertise: true
      routes: [
        "nats://mayfly-nats-0.mayfly-nats:6222"
        "nats://mayfly-nats-1.mayfly-nats:6222"
        "nats://mayfly-nats-2.mayfly-nats:6222"
      ]
    }
---
apiVersion: v1
kind: Service
metadata:
  name: mayfly-nats
spec:
  clusterIP: None
  # The servers become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: mayfly-nats
  ports:
    - name: client
      port: 4222
    - name: routes
      port: 6222
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mayfly-nats
spec:
  serviceName: mayfly-nats
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: mayfly-nats
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mayfly-nats
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      # Two servers on one machine would fail together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: mayfly-nats
      containers:
        - name: nats
          # Upgrade from, and downgrade to, 2.14.7 or later.
          image: nats:2.15.4
          args: ["--config", "/etc/nats/nats.conf"]
          ports:
            - name: client
              containerPort: 4222
            - name: routes
              containerPort: 6222
            - name: monitor
              containerPort: 8222
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NATS_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: mayfly-nats
                  key: password
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
          readinessProbe:
            httpGet:
              path: /healthz
              port: monitor
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /healthz?js-enabled-only=true
              port: monitor
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - name: config
              mountPath: /etc/nats
            - name: data
              mountPath: /data
      volumes:
        - name: config
          configMap:
            name: mayfly-nats
  # Four times the snapshots of all shard groups. With hashes, each can be four times maxmemory.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 128Gi
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mayfly-nats
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: mayfly-nats
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mayfly-nats
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: mayfly-nats
  policyTypes:
    - Ingress
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: mayfly-cluster
      ports:
        - port: client
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: mayfly-nats
      ports:
        - port: routes
