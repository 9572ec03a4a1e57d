# Turns on the disk cache of `stateful.yaml` or `cache.yaml` when their pod next starts. Its file is on the volume `data`,
# which should be a local SSD. A larger size needs a larger volume.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mayfly-disk-cache
data:
  MAYFLY_DISK_CACHE: 4gb
