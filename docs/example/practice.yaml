# The tutorial adds this file to compose.yaml for its practice cluster. Real machines do not need it.
services:
  web:
    build:
      # The nodes have no internet access, so the Dockerfile's first stage comes from an image that was built outside.
      additional_contexts:
        libraries: docker-image://shop-libraries
  db:
    deploy:
      # The tutorial kills the database's node, which therefore must not be the only manager.
      placement:
        constraints: [node.role == worker]
