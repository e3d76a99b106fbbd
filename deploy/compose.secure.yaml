# Adds TLS and authentication to compose.yaml. In the root of a clone:
#
#   norikv cert init
#   for id in db1 db2 db3; do norikv cert node $id; done
#   sudo chown -R 1000 certs/db1 certs/db2 certs/db3    # unless you are user 1000
#   docker compose --file deploy/compose.yaml --file deploy/compose.secure.yaml up --detach --build
#   norikv init --certs-dir certs --token-file certs/root.token    # only the first time
#   norikv status --certs-dir certs --token-file certs/root.token
services:
  db1:
    environment:
      NORIKV_CERTS_DIR: /certs
      NORIKV_INSECURE: "false"
    volumes: ["../certs/db1:/certs:ro"]
  db2:
    environment:
      NORIKV_CERTS_DIR: /certs
      NORIKV_INSECURE: "false"
    volumes: ["../certs/db2:/certs:ro"]
  db3:
    environment:
      NORIKV_CERTS_DIR: /certs
      NORIKV_INSECURE: "false"
    volumes: ["../certs/db3:/certs:ro"]
