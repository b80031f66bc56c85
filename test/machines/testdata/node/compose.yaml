services:
  web:
    build: .
    init: true
    restart: unless-stopped
    volumes:
      - .:/app
      - /app/node_modules
      # Compose needs no such line. Skein's plan asks for it, because git does not track the file.
      - ./.env:/app/.env:ro
