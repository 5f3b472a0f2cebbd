# The coordinator on PostgreSQL, behind Caddy for TLS. Set the required variables in .env; see docs/guide/deploy.md.
name: leasehold

services:
  leasehold:
    image: ${IMAGE:?set IMAGE to the Leasehold image that you built}
    restart: unless-stopped
    environment:
      LEASEHOLD_DATABASE_URL: postgres://leasehold:${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD to the output of openssl rand -hex 32}@postgres/leasehold
      LEASEHOLD_PUBLIC_URL: https://${DOMAIN:?set DOMAIN to the name at which clients reach this machine}
      # Only this file's services can reach the coordinator, from one of Docker's private networks.
      LEASEHOLD_TRUSTED_PROXIES: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
    # Cloud credentials.
    env_file:
      - { path: leasehold.env, required: false }
    volumes:
      - data:/var/lib/leasehold
      - ./leasehold.yml:/etc/leasehold/leasehold.yml:ro
    networks: [default, database]
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    stop_grace_period: 30s
    depends_on:
      postgres: { condition: service_healthy }

  # GitHub Actions runners, started with "--profile runners"; see docs/guide/runners.md.
  runners:
    profiles: [runners]
    image: ${IMAGE}
    restart: unless-stopped
    command: [runners, --metrics-host=0.0.0.0, --metrics-port=7401]
    environment:
      LEASEHOLD_URL: http://leasehold:7400
    # LEASEHOLD_TOKEN.
    env_file:
      - { path: runners.env, required: false }
    volumes:
      - runners:/var/lib/leasehold
      - ./leasehold.yml:/etc/leasehold/leasehold.yml:ro
      - ./github:/run/github:ro
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:7401/metrics').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    depends_on:
      leasehold: { condition: service_healthy }

  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: leasehold
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - postgres:/var/lib/postgresql/data
    networks: [database]
    healthcheck:
      # Over TCP, because the server that initializes the database listens only on a socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=leasehold]
      interval: 3s
      start_period: 1m

  proxy:
    image: caddy:2
    restart: unless-stopped
    environment:
      DOMAIN: ${DOMAIN}
    ports: ['80:80', '443:443']
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - certificates:/data

networks:
  database: { internal: true }

volumes:
  data:
  runners:
  postgres:
  certificates:
