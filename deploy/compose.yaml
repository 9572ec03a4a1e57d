# One mayfly that keeps its entries, for this machine's clients alone:
#
#   head -c 32 /dev/urandom | base64 > deploy/password
#   docker compose --file deploy/compose.yaml up --build
#
# The container's user has no rights: the file has to be readable for all.
# A full server evicts only the proxy's entries and declared caches: add MAYFLY_CACHE_RULE: "answer:* evict=yes" for yours.
# MAYFLY_DISK_CACHE=16gb before the command puts a disk cache on the volume. `compose.proxy.yaml` adds the model proxy.
services:
  mayfly:
    build: ..
    image: mayfly
    ports:
      - "127.0.0.1:6379:6379"
      - "127.0.0.1:7171:7171"
    environment:
      MAYFLY_REQUIREPASS_FILE: /run/secrets/password
      MAYFLY_DISK_CACHE: ${MAYFLY_DISK_CACHE:-0}
      MAYFLY_TABLE_DISK_LIMIT: ${MAYFLY_TABLE_DISK_LIMIT:-20gb}
    secrets:
      - password
    volumes:
      - data:/data
    mem_limit: 2gb
    ulimits:
      nofile: 65536
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    # Also restarts it after a reboot or SHUTDOWN. `docker compose stop` keeps it down.
    restart: unless-stopped
    # Covers 25 s for the proxy's running answers, and stopping.
    stop_grace_period: 90s

secrets:
  password:
    file: ./password

volumes:
  data:
