# firn with MinIO, both built from source: docker compose up
#
#   Kafka       127.0.0.1:9092 on this machine, firn:9092 in containers of this network (docker run --network firn)
#   firn        http://127.0.0.1:9644/metrics
#   registry    http://127.0.0.1:8081 on this machine, http://firn:8081 in containers
#   store       http://127.0.0.1:9000, MinIO's console on http://127.0.0.1:9001
#
# .env selects MinIO as the object store. COMPOSE_PROFILES selects another, each with its own volume. Use the same
# value for later commands, such as down or logs:
#
#   COMPOSE_PROFILES=versitygw docker compose up
#   COMPOSE_PROFILES=seaweedfs docker compose up
#
# The cluster profiles run three brokers instead. They are at 127.0.0.1:9092, 9093 and 9094 on this
# machine and at firn-1:9092, firn-2:9092 and firn-3:9092 in containers, with HTTP on the ports 9644, 9645 and 9646
# and the schema registry on 8081, 18082 and 18083:
#
#   COMPOSE_PROFILES=cluster docker compose up
#   COMPOSE_PROFILES=cluster-versitygw docker compose up
#   COMPOSE_PROFILES=cluster-seaweedfs docker compose up
#
# Prometheus (http://127.0.0.1:9090) and Grafana (http://127.0.0.1:3000) start separately, so that a failed pull or a
# port in use cannot stop the brokers. For a cluster, name prometheus-cluster:
#
#   docker compose up --detach prometheus grafana
#
# Variables change the published ports, and SEED_DIR names a directory whose files become topics. Put them into .env,
# or export them:
#
#   export BROKER_PORT=19092 CONSOLE_PORT=19644 SEED_DIR=./topics
#
# This removes the services of all profiles, and their data:
#
#   docker compose --profile '*' down -v
#
# podman-compose 1.6 and later also work. Do not use its --profile, which would add a second object store.
#
# There is no authentication, so all ports are published on loopback only.
name: firn

# Shared by the three brokers. Each has its own image name, because builds with the same name would collide.
x-broker: &broker
  build: .
  profiles: [cluster, cluster-versitygw, cluster-seaweedfs]
  restart: unless-stopped
  stop_grace_period: 75s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [firn]
  environment: &cluster
    FIRN_PROCESS_ROLES: broker,controller
    FIRN_CONTROLLER_QUORUM_VOTERS: 1@firn-1:9093,2@firn-2:9093,3@firn-3:9093
    FIRN_CONTROLLER_LISTENER_NAMES: CONTROLLER
    FIRN_INTER_BROKER_LISTENER_NAME: INSIDE
    FIRN_LISTENERS: INSIDE://:9092,HOST://:19092,CONTROLLER://:9093
    FIRN_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
    # All brokers share this machine's power supply. With a single rack, acks=all waits for the flush to disk.
    FIRN_BROKER_RACK: this-machine
    FIRN_DEFAULT_REPLICATION_FACTOR: "3"
    FIRN_MIN_INSYNC_REPLICAS: "2"
    FIRN_HTTP_WRITE: "true"
    # The prefix firn is used by the single node, which is a different cluster.
    FIRN_OBJECT_STORE: s3://history/cluster?endpoint=http://store:9000&region=us-east-1&path_style=true
    AWS_ACCESS_KEY_ID: firn
    AWS_SECRET_ACCESS_KEY: firn-store-key
    AWS_EC2_METADATA_DISABLED: "true"
    FIRN_LOG_ROLL_MS: "600000"
  healthcheck: &patience
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 1m

services:
  firn:
    build: .
    image: firn:local
    profiles: [minio, versitygw, seaweedfs]
    restart: unless-stopped
    # This leaves room for the last restore point, which a single node tries to take for up to ten seconds.
    stop_grace_period: 1m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # Clients must be able to reach the advertised address. It differs between containers and the host, so there
      # are two listeners, and clients need no special configuration.
      FIRN_LISTENERS: INSIDE://:9092,HOST://:19092
      FIRN_ADVERTISED_LISTENERS: INSIDE://firn:9092,HOST://127.0.0.1:${BROKER_PORT:-9092}
      FIRN_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT
      FIRN_HTTP_LISTENER: ":9644"
      FIRN_HTTP_ADVERTISED_LISTENER: ":${CONSOLE_PORT:-9644}"
      FIRN_REGISTRY_LISTENER: ":8081"
      FIRN_REGISTRY_ADVERTISED_LISTENER: ":${REGISTRY_PORT:-8081}"
      # The port is published on loopback only, so unauthenticated callers may start compaction and verification.
      FIRN_HTTP_WRITE: "true"
      # With an object store, topics are tiered (firn.remote.storage.default), and the continuous backup is on
      # (firn.backup.interval.ms). firn creates the bucket.
      FIRN_OBJECT_STORE: s3://history/firn?endpoint=http://store:9000&region=us-east-1&path_style=true
      AWS_ACCESS_KEY_ID: firn
      AWS_SECRET_ACCESS_KEY: firn-store-key
      AWS_EC2_METADATA_DISABLED: "true"
      # Segments are sealed after at most ten minutes of records, so that uploads start soon.
      FIRN_LOG_ROLL_MS: "600000"
    ports:
      - "127.0.0.1:${BROKER_PORT:-9092}:19092"
      - "127.0.0.1:${CONSOLE_PORT:-9644}:9644"
      - "127.0.0.1:${REGISTRY_PORT:-8081}:8081"
    command: ["serve", "--seed", "/seed"]
    volumes:
      - firn-data:/var/lib/firn
      - ${SEED_DIR:-./packaging/compose/seed}:/seed:ro
    healthcheck:
      test: ["CMD", "/firn", "healthcheck"]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 1m
    networks: [firn]

  firn-1:
    <<: *broker
    environment:
      <<: *cluster
      FIRN_NODE_ID: "1"
      FIRN_ADVERTISED_LISTENERS: INSIDE://firn-1:9092,HOST://127.0.0.1:${BROKER_PORT:-9092}
      FIRN_HTTP_LISTENER: ":9644"
      FIRN_HTTP_ADVERTISED_LISTENER: ":${CONSOLE_PORT:-9644}"
      FIRN_REGISTRY_LISTENER: ":8081"
      FIRN_REGISTRY_ADVERTISED_LISTENER: ":${REGISTRY_PORT:-8081}"
    ports:
      - "127.0.0.1:${BROKER_PORT:-9092}:19092"
      - "127.0.0.1:${CONSOLE_PORT:-9644}:9644"
      - "127.0.0.1:${REGISTRY_PORT:-8081}:8081"
    command: ["serve", "--seed", "/seed"]
    volumes:
      - firn-1-data:/var/lib/firn
      - ${SEED_DIR:-./packaging/compose/seed}:/seed:ro
    healthcheck:
      <<: *patience
      test: ["CMD", "/firn", "healthcheck", "--http", "127.0.0.1:9644"]

  firn-2:
    <<: *broker
    environment:
      <<: *cluster
      FIRN_NODE_ID: "2"
      FIRN_ADVERTISED_LISTENERS: INSIDE://firn-2:9092,HOST://127.0.0.1:${BROKER_2_PORT:-9093}
      FIRN_HTTP_LISTENER: ":9645"
      FIRN_HTTP_ADVERTISED_LISTENER: ":${CONSOLE_2_PORT:-9645}"
      FIRN_REGISTRY_LISTENER: ":18082"
      FIRN_REGISTRY_ADVERTISED_LISTENER: ":${REGISTRY_2_PORT:-18082}"
    ports:
      - "127.0.0.1:${BROKER_2_PORT:-9093}:19092"
      - "127.0.0.1:${CONSOLE_2_PORT:-9645}:9645"
      - "127.0.0.1:${REGISTRY_2_PORT:-18082}:18082"
    volumes:
      - firn-2-data:/var/lib/firn
    healthcheck:
      <<: *patience
      test: ["CMD", "/firn", "healthcheck", "--http", "127.0.0.1:9645"]

  firn-3:
    <<: *broker
    environment:
      <<: *cluster
      FIRN_NODE_ID: "3"
      FIRN_ADVERTISED_LISTENERS: INSIDE://firn-3:9092,HOST://127.0.0.1:${BROKER_3_PORT:-9094}
      FIRN_HTTP_LISTENER: ":9646"
      FIRN_HTTP_ADVERTISED_LISTENER: ":${CONSOLE_3_PORT:-9646}"
      FIRN_REGISTRY_LISTENER: ":18083"
      FIRN_REGISTRY_ADVERTISED_LISTENER: ":${REGISTRY_3_PORT:-18083}"
    ports:
      - "127.0.0.1:${BROKER_3_PORT:-9094}:19092"
      - "127.0.0.1:${CONSOLE_3_PORT:-9646}:9646"
      - "127.0.0.1:${REGISTRY_3_PORT:-18083}:18083"
    volumes:
      - firn-3-data:/var/lib/firn
    healthcheck:
      <<: *patience
      test: ["CMD", "/firn", "healthcheck", "--http", "127.0.0.1:9646"]

  minio:
    build: packaging/compose/minio
    # MINIO_IMAGE names an image to use instead. It needs curl. If it cannot be pulled, Compose builds under that name.
    image: ${MINIO_IMAGE:-firn-minio:local}
    profiles: [minio, cluster]
    restart: unless-stopped
    command: ["server", "/data", "--address", ":9000", "--console-address", ":9001"]
    environment:
      MINIO_ROOT_USER: firn
      MINIO_ROOT_PASSWORD: firn-store-key
    ports:
      - "127.0.0.1:${STORE_PORT:-9000}:9000"
      - "127.0.0.1:${STORE_CONSOLE_PORT:-9001}:9001"
    volumes:
      - minio-data:/data
    healthcheck:
      test: ["CMD", "curl", "-fsS", "http://127.0.0.1:9000/minio/health/cluster"]
      interval: 5s
      timeout: 5s
      retries: 5
    networks:
      firn:
        aliases: [store]

  versitygw:
    image: ghcr.io/versity/versitygw:v1.12.0
    profiles: [versitygw, cluster-versitygw]
    restart: unless-stopped
    command: ["--port", ":9000", "--keep-alive", "--quiet", "--health", "/health", "posix", "/data"]
    environment:
      ROOT_ACCESS_KEY: firn
      ROOT_SECRET_KEY: firn-store-key
    ports:
      - "127.0.0.1:${STORE_PORT:-9000}:9000"
    volumes:
      - versitygw-data:/data
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9000/health"]
      interval: 5s
      timeout: 5s
      retries: 5
    networks:
      firn:
        aliases: [store]

  seaweedfs:
    image: docker.io/chrislusf/seaweedfs:4.18
    profiles: [seaweedfs, cluster-seaweedfs]
    restart: unless-stopped
    command:
      - server
      - -ip=seaweedfs
      - -ip.bind=0.0.0.0
      - -s3
      - -s3.port=9000
      - -s3.config=/etc/seaweedfs/s3.json
    ports:
      - "127.0.0.1:${STORE_PORT:-9000}:9000"
    volumes:
      - seaweedfs-data:/data
      - ./packaging/compose/seaweedfs/s3.json:/etc/seaweedfs/s3.json:ro
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9000/status"]
      interval: 5s
      timeout: 5s
      retries: 10
    networks:
      firn:
        aliases: [store]

  prometheus: &prometheus
    image: docker.io/prom/prometheus:v3.17.0
    profiles: [monitoring]
    restart: unless-stopped
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
    ports:
      - "127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"
    volumes:
      - ./packaging/compose/prometheus:/etc/prometheus:ro
      - prometheus-data:/prometheus
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9090/-/ready"]
      interval: 5s
      timeout: 5s
      retries: 5
    networks: [firn]

  # With one list of targets for both profiles, the nodes of the inactive profile would count as down.
  prometheus-cluster:
    <<: *prometheus
    profiles: [cluster-monitoring]
    command: ["--config.file=/etc/prometheus/cluster.yml", "--storage.tsdb.path=/prometheus"]
    volumes:
      - ./packaging/compose/prometheus:/etc/prometheus:ro
      - prometheus-cluster-data:/prometheus
    networks:
      firn:
        aliases: [prometheus]

  grafana:
    image: docker.io/grafana/grafana:12.1.1
    profiles: [monitoring, cluster-monitoring]
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/firn.json
    ports:
      - "127.0.0.1:${GRAFANA_PORT:-3000}:3000"
    volumes:
      - ./packaging/compose/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./packaging/compose/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana-data:/var/lib/grafana
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:3000/api/health"]
      interval: 5s
      timeout: 5s
      retries: 10
    networks: [firn]

networks:
  firn:
    name: firn

volumes:
  firn-data: {}
  firn-1-data: {}
  firn-2-data: {}
  firn-3-data: {}
  minio-data: {}
  versitygw-data: {}
  seaweedfs-data: {}
  prometheus-data: {}
  prometheus-cluster-data: {}
  grafana-data: {}
