# A fleet on one host (docs/how-to/fleet.md).
name: detcd-fleet

x-fleet: &fleet
  build: { context: ../.., dockerfile: fleet/deploy/Dockerfile }
  init: true
  restart: unless-stopped
  depends_on: { postgres: { condition: service_healthy } }
  environment:
    DETCD_DB: postgres://fleet@postgres/fleet
    PGPASSWORD: ${PGPASSWORD:?choose a password}
    DETCD_WEBHOOK: ${DETCD_WEBHOOK:-}
    DETCD_ALLOW_HOST: ${DETCD_ALLOW_HOST:-}

services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: fleet
      POSTGRES_PASSWORD: ${PGPASSWORD:?choose a password}
    ports: ['127.0.0.1:5432:5432']
    volumes: ['data:/var/lib/postgresql/data']
    healthcheck: { test: pg_isready -h localhost -U fleet, interval: 2s, retries: 30 }
  worker:
    <<: *fleet
  dashboard:
    <<: *fleet
    command: report --listen 0.0.0.0:8080
    ports: ['127.0.0.1:8080:8080']

volumes:
  data:
