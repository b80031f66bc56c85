# This is a Go template, which writeStack fills in.
services:
  web:
    image: "{{.Image}}"
    environment:
      ROLE: web
      VERSION: "{{.Version.blog_web}}"
      BEHAVIOR: "{{.Behavior.blog_web}}"
    routes: [{host: blog.test, port: 8080, https: "off"}]
    deploy: {replicas: 2}
    x-skein:
      canary: {steps: [50], interval: 5s}
