# The coordinator on PostgreSQL, behind Caddy for TLS. Set the required variables in .env; see docs/guide/deploy.md.
name: leasehold

services:
  leasehold:
    image: ${IMAGE:?set IMAGE to the Leasehold image that you built}
    restart: unless-stopped
    environment:
      LEASEHOLD_DATABASE_URL: postgres://leasehold:${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD to the output of openssl rand -hex 32}@postgres/leasehold
      LEASEHOLD_PUBLIC_URL: https://${DOMAIN:?set DOMAIN to the name at which clients reach this machine}
      # Only Caddy can reach the coordinator, from one of Docker's private networks.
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
  postgres:
  certificates:
