# Versions differ only in their environment, so that no deploy builds an image.
services:
  postgres:
    image: verdicts-postgres
    environment: {RESTARTS: "${RESTARTS}"}
    volumes: ["postgres:/data"]
  migrate:
    image: verdicts-django
    command: [python3, -m, django, migrate, --run-syncdb]
    depends_on: {postgres: {condition: service_healthy}}
    profiles: [first]
    x-skein: {hook: before}
  # It declares no dependency, so a new version starts while the database restarts. That is the harder case.
  django:
    image: verdicts-django
    environment: {SITE: "${SITE}", VERSION: "${VERSION}", COLUMN: "${COLUMN}", ERROR_RATE: "0.02"}
    deploy: {update_config: {monitor: "${MONITOR}"}}

volumes: {postgres: {}}
