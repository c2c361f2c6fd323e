# Host A: both databases and the first node.
#   cp docker/.env.example docker/.env        and fill it in
#   docker compose -f docker/docker-compose.yml up -d
# More hosts: docker/docker-compose.node.yml; docs/install/cluster-tutorial.md goes through it.
name: anvil

x-postgres: &postgres
  image: postgres:18
  # TLS, and a role that is no superuser: docker/postgres
  entrypoint: ["sh", "/anvil/start"]
  restart: unless-stopped
  # The image starts as root, gives the folders to the account `postgres`, and then runs the server as that account.
  cap_drop: [ALL]
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID]
  security_opt: ["no-new-privileges:true"]
  read_only: true
  tmpfs: [/tmp, /run/postgresql]
  shm_size: 256mb
  stop_grace_period: 60s

x-postgres-settings: &postgres-settings
  POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD}
  # Keys are compared byte by byte.
  POSTGRES_INITDB_ARGS: --locale-provider=builtin --builtin-locale=C.UTF-8 --data-checksums

services:
  # The whole deployment: regions, tenants, apps, policies, buckets. Let only Anvil's hosts through to 5432 and 5433.
  postgres-global:
    <<: *postgres
    environment:
      <<: *postgres-settings
      POSTGRES_DB: anvil_global
    command: ["postgres", "-p", "5433"]
    ports: ["${POSTGRES_BIND_ADDR:-${HOST_A:-203.0.113.1}}:5433:5433"]
    volumes:
      - postgres-global:/var/lib/postgresql
      - ./postgres:/anvil:ro
      - ./postgres/role.sql:/docker-entrypoint-initdb.d/role.sql:ro
      - ./postgres/mirror.sql:/docker-entrypoint-initdb.d/then-mirror.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-p", "5433", "-U", "anvil", "-d", "anvil_global"]
      interval: 2s
      timeout: 3s
      retries: 30

  # This region's object metadata. After each checkpoint, Postgres writes whole pages to its log, so rare checkpoints keep the log small.
  postgres-regional:
    <<: *postgres
    environment:
      <<: *postgres-settings
      POSTGRES_DB: anvil_regional
    command: ["postgres", "-p", "5432", "-c", "max_wal_size=16GB", "-c", "checkpoint_timeout=15min", "-c", "wal_compression=off"]
    ports: ["${POSTGRES_BIND_ADDR:-${HOST_A:-203.0.113.1}}:5432:5432"]
    volumes:
      - postgres-regional:/var/lib/postgresql
      - ./postgres:/anvil:ro
      - ./postgres/role.sql:/docker-entrypoint-initdb.d/role.sql:ro
      - ./postgres/mirror.sql:/docker-entrypoint-initdb.d/then-mirror.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-p", "5432", "-U", "anvil", "-d", "anvil_regional"]
      interval: 2s
      timeout: 3s
      retries: 30

  anvil1:
    # Another product is published under the default name. So the image is always built from this checkout, and never pulled.
    image: ${ANVIL_IMAGE:-ghcr.io/worka-ai/anvil:main}
    pull_policy: build
    build:
      context: ..
      dockerfile: docker/Dockerfile
      args: [UWS_SOURCE]
    command: ["anvil", "--init-cluster"]
    restart: unless-stopped
    # Longer than the drain of running requests.
    stop_grace_period: 45s
    depends_on:
      postgres-global: { condition: service_healthy }
      postgres-regional: { condition: service_healthy }
    environment:
      GLOBAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@postgres-global:5433/anvil_global?sslmode=require&channel_binding=require
      REGIONAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@postgres-regional:5432/anvil_regional?sslmode=require&channel_binding=require
      REGION: ${REGION:-europe-west-1}
      JWT_SECRET: ${JWT_SECRET:?set JWT_SECRET}
      ANVIL_SECRET_ENCRYPTION_KEY: ${ANVIL_SECRET_ENCRYPTION_KEY:?set ANVIL_SECRET_ENCRYPTION_KEY to 64 hex digits}
      ANVIL_CLUSTER_SECRET: ${ANVIL_CLUSTER_SECRET:?set ANVIL_CLUSTER_SECRET}
      HTTP_BIND_ADDR: 0.0.0.0:9000
      GRPC_BIND_ADDR: 0.0.0.0:50051
      QUIC_BIND_ADDR: /ip4/0.0.0.0/udp/7443/quic-v1
      PUBLIC_ADDRS: /ip4/${HOST_A:-203.0.113.1}/udp/7443/quic-v1
      PUBLIC_GRPC_ADDR: http://${HOST_A:-203.0.113.1}:50051
      # A container's own host name is random.
      ANVIL_HOST_NAME: ${HOST_A:-203.0.113.1}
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
    volumes: ["anvil1-data:/data", "anvil1-state:/state"]
    ulimits:
      nofile: { soft: 65536, hard: 65536 }

volumes:
  postgres-global:
  postgres-regional:
  anvil1-data:
  anvil1-state:
