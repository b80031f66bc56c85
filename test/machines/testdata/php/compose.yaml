services:
  # This service mounts the assets first, and its image has none.
  php:
    build: {context: ., target: php}
    restart: unless-stopped
    volumes:
      - assets:/var/www/build
      - ./storage:/var/www/storage

  nginx:
    build: {context: ., target: nginx}
    restart: unless-stopped
    ports: ["8002:80"]
    volumes:
      - assets:/var/www/build
    depends_on: [php]

volumes:
  assets:
