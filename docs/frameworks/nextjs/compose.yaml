# Next.js with output: "standalone". Replace shop.example.com with your host name.
name: shop

services:
  web:
    build:
      context: .
      args:
        # Lets a browser notice that a newer version has responded, and reload the page.
        NEXT_DEPLOYMENT_ID: ${RELEASE:?set it to the commit that you deploy}
        # "next build" writes NEXT_PUBLIC_ variables into the scripts. Under "environment" they would have no effect.
        NEXT_PUBLIC_SITE_URL: https://${DOMAIN:-shop.example.com}
      secrets: [actions_key]
    routes:
      - host: ${DOMAIN:-shop.example.com}
        port: 3000
        max-concurrency: 8   # requests at once, from each node to each replica
    environment:
      # server.js listens on the address in HOSTNAME, which is otherwise the container's name.
      HOSTNAME: 0.0.0.0
    healthcheck:
      # The slim image has neither curl nor wget.
      test: [CMD, node, -e, "fetch('http://127.0.0.1:3000/health').then(response => process.exit(response.ok ? 0 : 1))"]
      interval: 10s
      start_period: 1m
    stop_grace_period: 30s   # for the callbacks of after()
    deploy:
      replicas: 3

secrets:
  # With the same key in every build, a form from the old version can be submitted to the new one.
  actions_key:
    environment: NEXT_SERVER_ACTIONS_ENCRYPTION_KEY
