# A cluster for a trial: three NATS servers and three groups of two nodes, for this machine's clients alone:
#
#   docker compose --file deploy/cluster.yaml up --build
#   redis-cli -c -p 7001
#
# All share one network, so that a node has the same address for clients and for the others. On several machines each node
# announces its own, with a password, and NATS gets an account for the nodes: see docs/cluster.md.
#
# After a reboot Docker ignores `depends_on`. If a container fails because it started before `network`, run `up` again.
x-node: &node
  image: mayfly
  network_mode: service:network
  depends_on: [network, nats-1, nats-2, nats-3]
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1gb
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-settings: &settings
  MAYFLY_CLUSTER: nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224
  # The ports are published for this machine alone.
  MAYFLY_PROTECTED_MODE: "no"
  # With neither protected mode nor a password, a web page could reach the keys over HTTP. For the HTTP API and the
  # dashboard, set MAYFLY_REQUIREPASS here and for `share-out`, and give each node a published HTTP port of its own.
  MAYFLY_HTTP_PORT: "off"
  MAYFLY_CLUSTER_FORWARD: "yes"
  # Each node of a group has its tables, and so has each NATS server.
  MAYFLY_TABLE_DISK_LIMIT: ${MAYFLY_TABLE_DISK_LIMIT:-10gb}

# Durability needs NATS 2.12 or later, and `sync_interval: always` below.
x-nats: &nats # Upgrade from, and downgrade to, 2.14.7 or later.
  image: nats:2.15.4
  network_mode: service:network
  depends_on: [network]
  command: ["--config", "/nats.conf"]
  configs: [{ source: nats, target: /nats.conf }]
  restart: unless-stopped

services:
  network:
    build: ..
    image: mayfly
    entrypoint: ["sleep", "infinity"]
    init: true
    restart: unless-stopped
    healthcheck: { disable: true }
    ports:
      - "127.0.0.1:7001-7006:7001-7006"
  nats-1:
    <<: *nats
    environment: { NAME: n1, PORT: 4222, ROUTES_PORT: 6222 }
    volumes: ["nats-1:/data"]
  nats-2:
    <<: *nats
    environment: { NAME: n2, PORT: 4223, ROUTES_PORT: 6223 }
    volumes: ["nats-2:/data"]
  nats-3:
    <<: *nats
    environment: { NAME: n3, PORT: 4224, ROUTES_PORT: 6224 }
    volumes: ["nats-3:/data"]
  node-1:
    <<: *node
    volumes: ["node-1:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 1
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7001
      MAYFLY_PORT: 7001
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7001"],
      interval: 5s,
      start_period: 60s,
    }
  node-2:
    <<: *node
    volumes: ["node-2:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 1
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7002
      MAYFLY_PORT: 7002
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7002"],
      interval: 5s,
      start_period: 60s,
    }
  node-3:
    <<: *node
    volumes: ["node-3:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 2
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7003
      MAYFLY_PORT: 7003
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7003"],
      interval: 5s,
      start_period: 60s,
    }
  node-4:
    <<: *node
    volumes: ["node-4:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 2
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7004
      MAYFLY_PORT: 7004
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7004"],
      interval: 5s,
      start_period: 60s,
    }
  node-5:
    <<: *node
    volumes: ["node-5:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 3
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7005
      MAYFLY_PORT: 7005
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7005"],
      interval: 5s,
      start_period: 60s,
    }
  node-6:
    <<: *node
    volumes: ["node-6:/data"]
    environment:
      <<: *settings
      MAYFLY_CLUSTER_GROUP: 3
      MAYFLY_CLUSTER_ANNOUNCE: 127.0.0.1:7006
      MAYFLY_PORT: 7006
    healthcheck: {
      test: ["CMD", "mayfly", "ping", "--port", "7006"],
      interval: 5s,
      start_period: 60s,
    }
  # Ends once each group has its share of the keys.
  share-out:
    image: mayfly
    network_mode: service:network
    depends_on:
      node-1: { condition: service_healthy }
      node-2: { condition: service_healthy }
      node-3: { condition: service_healthy }
      node-4: { condition: service_healthy }
      node-5: { condition: service_healthy }
      node-6: { condition: service_healthy }
    entrypoint: ["mayfly", "cluster", "add-group", "2", "3", "--port", "7001"]
    healthcheck: { disable: true }
    # Any other policy would either not retry it, or repeat it forever.
    restart: on-failure

configs:
  nats:
    content: |
      server_name: $$NAME
      port: $$PORT
      max_payload: 8MB
      jetstream { store_dir: /data, sync_interval: always }
      cluster {
        name: mayfly
        port: $$ROUTES_PORT
        routes: ["nats://127.0.0.1:6222", "nats://127.0.0.1:6223", "nats://127.0.0.1:6224"]
      }

volumes:
  nats-1:
  nats-2:
  nats-3:
  node-1:
  node-2:
  node-3:
  node-4:
  node-5:
  node-6:
