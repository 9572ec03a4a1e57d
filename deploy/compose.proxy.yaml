# Adds the model proxy to `compose.yaml`. Its password differs from the server's, and its file must be readable for all too.
#
#   head -c 32 /dev/urandom | base64 > deploy/proxy-password
#   export MAYFLY_PROXY=http://host.docker.internal:8000
#   docker compose --file deploy/compose.yaml --file deploy/compose.proxy.yaml up --build
services:
  mayfly:
    ports:
      - "127.0.0.1:7272:7272"
    environment:
      MAYFLY_PROXY: ${MAYFLY_PROXY:?set it to the URL of the model server}
      MAYFLY_PROXY_PASSWORD_FILE: /run/secrets/proxy-password
    secrets:
      - proxy-password
    # On Linux, a model server on the host must listen on Docker's bridge, not only on loopback.
    extra_hosts:
      - host.docker.internal:host-gateway

secrets:
  proxy-password:
    file: ./proxy-password
