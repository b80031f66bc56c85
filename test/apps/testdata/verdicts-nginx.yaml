# Goes with verdicts.yaml.
services:
  nginx:
    image: verdicts-nginx
    depends_on: [django]
    routes: [{host: "${SITE}"}]
