# Goes with verdicts.yaml.
services:
  django:
    routes: [{host: "${SITE}"}]
