# Three hosts, of which any one may fail. Each runs Postgres, etcd and a node. If the host of the primary database dies, Patroni
# promotes another one. docs/operate/postgres.md explains it.
#   cp docker/.env.example docker/.env        fill it in, with HOST_A, HOST_B and HOST_C; the same file on all hosts
#   HOST=203.0.113.2 docker compose -f docker/docker-compose.ha.yml up -d          on each of the three, with its own address
#   HOST=203.0.113.5 docker compose -f docker/docker-compose.ha.yml up -d anvil    on a further host, which runs only a node
# Firewall: only these three hosts may reach 2379, 2380 and 8008; only hosts with a node may reach 5432.
name: anvil

x-image: &image
  image: anvil-postgres-ha
  # Built if it is missing, and never pulled.
  pull_policy: never
  build: postgres-ha
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  read_only: true
  tmpfs: [/tmp]

services:
  # Three of them agree on which Postgres is the primary.
  etcd:
    <<: *image
    command:
      - etcd
      - --name=${HOST:?set HOST to the address of this host}
      - --data-dir=/var/lib/postgresql/etcd
      - --initial-cluster-token=anvil
      - --initial-cluster=${HOST_A:?set HOST_A}=http://${HOST_A}:2380,${HOST_B:?set HOST_B}=http://${HOST_B}:2380,${HOST_C:?set HOST_C}=http://${HOST_C}:2380
      - --initial-advertise-peer-urls=http://${HOST}:2380
      - --advertise-client-urls=http://${HOST}:2379
      - --listen-peer-urls=http://0.0.0.0:2380
      - --listen-client-urls=http://0.0.0.0:2379
    ports: ["${POSTGRES_BIND_ADDR:-${HOST}}:2379:2379", "${POSTGRES_BIND_ADDR:-${HOST}}:2380:2380"]
    volumes: [etcd:/var/lib/postgresql]

  # Both databases.
  postgres:
    <<: *image
    command: [/anvil/start]
    environment:
      PATRONI_NAME: ${HOST}
      PATRONI_ETCD3_HOSTS: ${HOST_A}:2379,${HOST_B}:2379,${HOST_C}:2379
      PATRONI_RESTAPI_LISTEN: 0.0.0.0:8008
      PATRONI_RESTAPI_CONNECT_ADDRESS: ${HOST}:8008
      PATRONI_RESTAPI_USERNAME: patroni
      PATRONI_RESTAPI_PASSWORD: ${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD}
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: ${HOST}:${PATRONI_PORT:-5432}
      PATRONI_POSTGRESQL_DATA_DIR: /var/lib/postgresql/18
      PATRONI_POSTGRESQL_PGPASS: /var/lib/postgresql/pgpass
      PATRONI_SUPERUSER_USERNAME: postgres
      PATRONI_SUPERUSER_PASSWORD: ${POSTGRES_PASSWORD}
      PATRONI_REPLICATION_USERNAME: replicator
      PATRONI_REPLICATION_PASSWORD: ${POSTGRES_PASSWORD}
      PATRONI_REPLICATION_SSLMODE: require
      PATRONI_REPLICATION_CHANNEL_BINDING: require
      PATRONI_REWIND_USERNAME: rewind
      PATRONI_REWIND_PASSWORD: ${POSTGRES_PASSWORD}
      PATRONI_REWIND_SSLMODE: require
      PATRONI_REWIND_CHANNEL_BINDING: require
      ANVIL_DATABASE_PASSWORD: ${POSTGRES_PASSWORD}
    stop_grace_period: 60s
    shm_size: 256mb
    ports: ["${POSTGRES_BIND_ADDR:-${HOST}}:${PATRONI_PORT:-5432}:5432", "${POSTGRES_BIND_ADDR:-${HOST}}:8008:8008"]
    volumes: [postgres:/var/lib/postgresql]

  anvil:
    # Another product is published under the default name. So the image is always built from this checkout, and never pulled.
    image: ${ANVIL_IMAGE:-ghcr.io/worka-ai/anvil:main}
    pull_policy: build
    build:
      context: ..
      dockerfile: docker/Dockerfile
      args: [UWS_SOURCE]
    # The same on all three: whichever comes first creates the deployment.
    command: ["anvil", "--init-cluster"]
    restart: unless-stopped
    # Longer than the drain of running requests.
    stop_grace_period: 45s
    environment:
      GLOBAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@${HOST_A}:${PATRONI_PORT:-5432},${HOST_B}:${PATRONI_PORT:-5432},${HOST_C}:${PATRONI_PORT:-5432}/anvil_global?sslmode=require&channel_binding=require
      REGIONAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@${HOST_A}:${PATRONI_PORT:-5432},${HOST_B}:${PATRONI_PORT:-5432},${HOST_C}:${PATRONI_PORT:-5432}/anvil_regional?sslmode=require&channel_binding=require
      REGION: ${REGION:-europe-west-1}
      JWT_SECRET: ${JWT_SECRET:?set JWT_SECRET}
      ANVIL_SECRET_ENCRYPTION_KEY: ${ANVIL_SECRET_ENCRYPTION_KEY:?set ANVIL_SECRET_ENCRYPTION_KEY to 64 hex digits}
      ANVIL_CLUSTER_SECRET: ${ANVIL_CLUSTER_SECRET:?set ANVIL_CLUSTER_SECRET}
      HTTP_BIND_ADDR: 0.0.0.0:9000
      GRPC_BIND_ADDR: 0.0.0.0:50051
      QUIC_BIND_ADDR: /ip4/0.0.0.0/udp/7443/quic-v1
      PUBLIC_ADDRS: /ip4/${HOST}/udp/7443/quic-v1
      PUBLIC_GRPC_ADDR: http://${HOST}:50051
      # A container's own host name is random.
      ANVIL_HOST_NAME: ${HOST}
      BOOTSTRAP_ADDRS: /ip4/${HOST_A}/udp/7443/quic-v1,/ip4/${HOST_B}/udp/7443/quic-v1,/ip4/${HOST_C}/udp/7443/quic-v1
      ENABLE_MDNS: "false"
      # The first buckets, and the keys of the first app. If the keys are empty, Anvil generates them and prints them once in the log.
      ANVIL_BOOTSTRAP_BUCKETS: ${ANVIL_BOOTSTRAP_BUCKETS:-}
      ANVIL_BOOTSTRAP_ACCESS_KEY: ${ANVIL_BOOTSTRAP_ACCESS_KEY:-}
      ANVIL_BOOTSTRAP_SECRET_KEY: ${ANVIL_BOOTSTRAP_SECRET_KEY:-}
      RUST_LOG: info
    ports:
      - "9000:9000/tcp"
      # The console, for browsers on this host. Before others may reach it, set up TLS.
      - "127.0.0.1:9001:9001/tcp"
      - "50051:50051/tcp"
      - "7443:7443/udp"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    tmpfs: [/tmp]
    volumes: ["anvil-data:/data", "anvil-state:/state"]
    ulimits:
      nofile: { soft: 65536, hard: 65536 }

volumes:
  etcd:
  postgres:
  anvil-data:
  anvil-state:
