# Turns on the model proxy of `stateful.yaml`, `cache.yaml` or `cluster.yaml`. Set the model server's URL and pods below, then:
#
#   kubectl create secret generic mayfly-proxy --from-literal=password="$(head -c 32 /dev/urandom | base64)"
#   kubectl apply --filename deploy/kubernetes/proxy.yaml
#
# Restart running pods. Clients use http://mayfly:7272/v1 with that password. Without the secret, they are rejected.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mayfly-proxy
data:
  MAYFLY_PROXY: http://model:8000
  # Lets every node of a cluster use the cache. A single server ignores it.
  MAYFLY_CLUSTER_FORWARD: "yes"
---
# Opens the egress that `common.yaml` closes. That of a cluster's nodes is open already.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mayfly-proxy
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: mayfly
  policyTypes:
    - Egress
  egress:
    # DNS, at any address, because the resolver may be a pod or a cache on the node.
    - ports:
        - { protocol: UDP, port: 53 }
        - { protocol: TCP, port: 53 }
    # The model server's pods and their own port, not the Service's. For a hosted API, remove `to` and use port 443.
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: model
      ports:
        - { protocol: TCP, port: 8000 }
