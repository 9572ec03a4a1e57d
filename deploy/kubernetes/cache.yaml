# A cache that begins empty whenever its pod does. Each pod is a cache of its own, so there is one.
# Its persistence is off, so it evicts any key when it is full.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mayfly
  labels:
    app.kubernetes.io/name: mayfly
spec:
  replicas: 1
  strategy:
    type: Recreate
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
              value: 5gb
            - name: MAYFLY_PERSISTENCE
              value: "off"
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
      volumes:
        - name: data
          emptyDir:
            # The disk cache's file and the tables fit. The pod is evicted if it exceeds the limit.
            sizeLimit: 10Gi
