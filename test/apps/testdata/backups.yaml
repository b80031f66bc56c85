services:
  mask:
    image: apps-postgres
    command: [/pg/psql, -h, postgres, postgres, -c, "update shop_order set checksum = 'masked'"]
    depends_on: {postgres: {condition: service_healthy}}
    profiles: [preview]
    x-skein: {hook: before}
volumes:
  postgres: {x-skein: {backup: {to: disk}}}
