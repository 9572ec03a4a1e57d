# A server that keeps its entries on a volume, over restarts and moves of its pod.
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
      terminationGracePeriodSeconds: 60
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
          env:
            - name: MAYFLY_REQUIREPASS
              valueFrom:
                secretKeyRef:
                  name: mayfly
                  key: password
            # Without a CPU limit the server would count all cores of the node.
            - name: MAYFLY_WORKERS
              valueFrom:
                resourceFieldRef:
                  resource: requests.cpu
            - name: MAYFLY_MEMORY_LIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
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
  # The log and two snapshots of a full cache fit.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 8Gi
