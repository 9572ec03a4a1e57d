# A server that keeps its entries on a volume, over restarts and moves of its pod.
# When full, it evicts only the proxy's entries and declared caches: set MAYFLY_CACHE_RULE to "answer:* evict=yes" for yours.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mayfly
  labels:
    app.kubernetes.io/name: mayfly
spec:
  serviceName: mayfly
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: mayfly
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mayfly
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
            - configMapRef: { name: mayfly-disk-cache, optional: true }
          env:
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
            # Without a CPU limit the server would count all cores of the node.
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
              value: 3gb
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
  # The log and two snapshots of a full cache fit, and so do the disk cache's file and the tables.
  # Hashes that share their names can make a snapshot four times maxmemory.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 20Gi
