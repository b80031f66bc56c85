name: spa
services:
  web:
    build: .
    routes: [spa.test:8000]
    deploy:
      replicas: 3
