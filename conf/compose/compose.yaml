# A highly available Redis on one machine, at 127.0.0.1:6379. See docs/operating/compose.md.
#   docker compose up --wait
#   docker compose run --rm -T secrets cat /secrets/password
name: quorate

x-redis: &redis
  image: &redis-image ${REDIS_IMAGE:-docker.io/library/redis:7.4}
  user: "999:999"
  command: [redis-server, /secrets/redis.conf, --dir, /data, --appendonly, "yes", --repl-diskless-sync-delay, "0",
            --lua-time-limit, "2500"]  # busy-reply-threshold, by the name that Redis 6.2 knows, too
  read_only: true
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on: &after-secrets
    secrets: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD-SHELL, 'REDISCLI_AUTH=$$(cat /secrets/server) redis-cli ping | grep -q PONG']
    interval: 2s
    start_period: 5m

x-quorate: &quorate
  image: ${QUORATE_IMAGE:-quorate:0.4.0}
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 15s
  depends_on:
    redis-1a: {condition: service_healthy}
    redis-1b: {condition: service_healthy}
    redis-2a: {condition: service_healthy}
    redis-2b: {condition: service_healthy}
  healthcheck:
    test: [CMD, /usr/bin/quorate, health]
    interval: 2s
    start_period: 1m

services:
  # Generates the passwords at the first start. Only the users that need one can read it.
  secrets:
    image: *redis-image
    user: "0:0"
    network_mode: none
    volumes: ["secrets:/secrets"]
    command:
      - sh
      - -ec
      - |
        cd /secrets
        umask 027
        for name in password cluster server grafana; do
          [ -s $$name ] || od -An -N24 -tx1 /dev/urandom | tr -d ' \n' > $$name
        done
        [ -s redis.conf ] || echo "requirepass $$(cat server)" > redis.conf
        chown 65532:65532 password cluster
        chown 999:65532 server redis.conf
        chown 472:472 grafana

  redis-1a:
    <<: *redis
    volumes: ["redis-1a:/data", "secrets:/secrets:ro"]
  redis-1b:
    <<: *redis
    volumes: ["redis-1b:/data", "secrets:/secrets:ro"]
  redis-2a:
    <<: *redis
    volumes: ["redis-2a:/data", "secrets:/secrets:ro"]
  redis-2b:
    <<: *redis
    volumes: ["redis-2b:/data", "secrets:/secrets:ro"]

  quorate-1:
    <<: *quorate
    environment: {MEMBER: quorate-1}
    volumes: ["quorate-1:/var/lib/quorate", "secrets:/secrets:ro", "./quorate:/etc/quorate:ro"]
    ports: ["127.0.0.1:9180:9180"]
  quorate-2:
    <<: *quorate
    environment: {MEMBER: quorate-2}
    volumes: ["quorate-2:/var/lib/quorate", "secrets:/secrets:ro", "./quorate:/etc/quorate:ro"]
    ports: ["127.0.0.1:9181:9180"]
  quorate-3:
    <<: *quorate
    environment: {MEMBER: quorate-3}
    volumes: ["quorate-3:/var/lib/quorate", "secrets:/secrets:ro", "./quorate:/etc/quorate:ro"]
    ports: ["127.0.0.1:9182:9180"]

  # The clients' address: HAProxy passes each connection to a ready proxy.
  redis:
    image: docker.io/library/haproxy:3.0
    command: [haproxy, -f, /etc/haproxy/haproxy.cfg]
    restart: unless-stopped
    stop_signal: SIGTERM
    volumes: ["./haproxy.cfg:/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:${REDIS_PORT:-6379}:6379"]
    networks: {default: {ipv4_address: 172.30.63.2}}  # the proxies take the PROXY protocol only from here
    healthcheck:  # the image has no HTTP client
      test: [CMD, bash, -ec, 'exec 3<> /dev/tcp/127.0.0.1/8404; printf "GET / HTTP/1.0\r\n\r\n" >&3; read -r _ code _ <&3; test $$code = 200']
      interval: 2s
      start_period: 1m
    depends_on:
      quorate-1: {condition: service_healthy}
      quorate-2: {condition: service_healthy}
      quorate-3: {condition: service_healthy}

  prometheus:
    image: docker.io/prom/prometheus:v2.53.0
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    restart: unless-stopped
    volumes:
      - prometheus:/prometheus
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: docker.io/grafana/grafana:11.6.0
    restart: unless-stopped
    depends_on: *after-secrets
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_ADMIN_PASSWORD__FILE: /secrets/grafana
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/quorate.json
    volumes:
      - grafana:/var/lib/grafana
      - secrets:/secrets:ro
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/quorate.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/quorate.yml:ro
      - ../grafana/quorate.json:/etc/grafana/dashboards/quorate.json:ro
    ports: ["127.0.0.1:3000:3000"]

networks:
  default:
    ipam:
      config: [{subnet: 172.30.63.0/24, ip_range: 172.30.63.128/25, gateway: 172.30.63.1}]

volumes:
  secrets:
  redis-1a:
  redis-1b:
  redis-2a:
  redis-2b:
  quorate-1:
  quorate-2:
  quorate-3:
  prometheus:
  grafana:
