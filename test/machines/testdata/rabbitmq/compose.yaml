services:
  # RabbitMQ files its queues under its host name, in the VOLUME of its image. This file names neither.
  broker:
    image: rabbitmq:3
    restart: unless-stopped
    environment:
      RABBITMQ_DEFAULT_USER: jobs
      RABBITMQ_DEFAULT_PASS: not-a-secret
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: +S 1 +sbwt none +sbwtdcpu none +sbwtdio none
    healthcheck:
      test: nc 127.0.0.1 5672 -e true
      start_period: 5m
      start_interval: 2s

  web:
    build: .
    restart: unless-stopped
    environment:
      BROKER_URL: amqp://jobs:not-a-secret@broker
    depends_on:
      broker: {condition: service_healthy}
