x-django: &django
  build: .
  restart: unless-stopped
  environment:
    CELERY_BROKER_URL: redis://redis:6379/0
  volumes:
    - media:/app/media
  depends_on: [redis]

services:
  web:
    <<: *django
    command: gunicorn --bind 0.0.0.0:8000 --timeout 300 gallery

  worker:
    <<: *django
    # With those three features, Celery 5.2 can stop consuming when Redis restarts (celery/celery#8030).
    command: python3 -m celery --app gallery:celery worker --concurrency 1 --without-heartbeat --without-gossip --without-mingle

  redis:
    image: redis:7
    restart: unless-stopped

  nginx:
    image: nginx:1
    restart: unless-stopped
    ports: ["8001:80"]
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
      - media:/srv/media:ro
    depends_on: [web]

volumes:
  media:
