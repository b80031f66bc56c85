# The app of the team's operations. Unlike the files beside it, this is no Go template: Skein fills in its variables.
services:
  web:
    image: ${IMAGE}
    environment:
      ROLE: web
      VERSION: ${VERSION}
      VARIABLES: ${REGION} ${BANNER:-none}
      SECRET_FILE: /run/secrets/token
    secrets: [token]
    routes: [{host: team.test, port: 8080, https: "off"}]
    ports: ["8081:8080"]

secrets:
  token: {file: team-token}
