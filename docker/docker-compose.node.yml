# Host B: one more node, which joins the cluster of host A. Needs a checkout, with docker/.env of host A in it.
#   docker compose -f docker/docker-compose.node.yml up -d
# The image keeps /data and /state in volumes without a name. After `docker compose down`, a new container does not find them. To keep the
# data, mount a named volume at each, or a drive at /data.
name: anvil

services:
  anvil2:
    # Another product is published under the default name. So the image is always built from this checkout, and never pulled.
    image: ${ANVIL_IMAGE:-ghcr.io/worka-ai/anvil:main}
    pull_policy: build
    build:
      context: ..
      dockerfile: docker/Dockerfile
      args: [UWS_SOURCE]
    restart: unless-stopped
    # Longer than the drain of running requests.
    stop_grace_period: 45s
    environment:
      GLOBAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@${HOST_A:-203.0.113.1}:5433/anvil_global?sslmode=require&channel_binding=require
      REGIONAL_DATABASE_URL: postgres://anvil:${POSTGRES_PASSWORD_IN_URL:?the password, percent-encoded}@${HOST_A:-203.0.113.1}:5432/anvil_regional?sslmode=require&channel_binding=require
      REGION: ${REGION:-europe-west-1}
      JWT_SECRET: ${JWT_SECRET:?set JWT_SECRET as on host A}
      ANVIL_SECRET_ENCRYPTION_KEY: ${ANVIL_SECRET_ENCRYPTION_KEY:?set ANVIL_SECRET_ENCRYPTION_KEY as on host A}
      ANVIL_CLUSTER_SECRET: ${ANVIL_CLUSTER_SECRET:?set ANVIL_CLUSTER_SECRET as on host A}
      HTTP_BIND_ADDR: 0.0.0.0:9000
      GRPC_BIND_ADDR: 0.0.0.0:50051
      QUIC_BIND_ADDR: /ip4/0.0.0.0/udp/7443/quic-v1
      PUBLIC_ADDRS: /ip4/${HOST_B:-203.0.113.2}/udp/7443/quic-v1
      PUBLIC_GRPC_ADDR: http://${HOST_B:-203.0.113.2}:50051
      # A container's own host name is random.
      ANVIL_HOST_NAME: ${HOST_B:-203.0.113.2}
      ENABLE_MDNS: "false"
      BOOTSTRAP_ADDRS: /ip4/${BOOTSTRAP_HOST:-203.0.113.1}/udp/7443/quic-v1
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
    ulimits:
      nofile: { soft: 65536, hard: 65536 }
