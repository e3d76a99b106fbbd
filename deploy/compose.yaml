# Three nodes on one machine, each in a container. In the root of a clone:
#
#   npm run pack
#   docker compose --file deploy/compose.yaml up --detach --build
#   docker compose --file deploy/compose.yaml exec db1 norikv init    # only the first time
#   docker compose --file deploy/compose.yaml exec db1 norikv put user:42 alice
#
# No service runs `norikv init`, because it would create an empty cluster whenever the volumes are missing.
#
# Containers in this file reach the nodes at db1:7447, db2:7457 and db3:7467. Programs on the host can use the same
# addresses after you add "127.0.0.1 db1 db2 db3" to /etc/hosts.
#
# This cluster has no TLS and no authentication. compose.secure.yaml adds both.
#
# Each node's memory budget is a quarter of the machine. To change it, set mem_limit or NORIKV_MEMORY_BUDGET.
name: norikv

# No `image`: Compose builds the services in parallel, and builds that export the same tag can fail.
x-node: &node
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  ulimits:
    nofile: 65536
    # A core dump would hold data and encryption keys.
    core: 0

x-cluster: &cluster
  NORIKV_JOIN: db1:7449,db2:7449,db3:7449
  NORIKV_EXPECT: 3
  # The ports are published to this machine only.
  NORIKV_INSECURE: "true"
  # The default endpoints of `norikv` commands in the containers.
  NORIKV_ENDPOINTS: db1:7447,db2:7457,db3:7467

services:
  db1:
    <<: *node
    environment:
      <<: *cluster
      NORIKV_NODE_ID: db1
      NORIKV_RPC_ADDR: 0.0.0.0:7447
      NORIKV_RPC_ADVERTISE: db1:7447
      NORIKV_HTTP_ADDR: 0.0.0.0:8080
      NORIKV_HTTP_ADVERTISE: db1:8080
    ports: ["127.0.0.1:7447:7447", "127.0.0.1:8080:8080"]
    volumes: ["db1:/data"]
  db2:
    <<: *node
    environment:
      <<: *cluster
      NORIKV_NODE_ID: db2
      NORIKV_RPC_ADDR: 0.0.0.0:7457
      NORIKV_RPC_ADVERTISE: db2:7457
      NORIKV_HTTP_ADDR: 0.0.0.0:8081
      NORIKV_HTTP_ADVERTISE: db2:8081
    ports: ["127.0.0.1:7457:7457", "127.0.0.1:8081:8081"]
    volumes: ["db2:/data"]
  db3:
    <<: *node
    environment:
      <<: *cluster
      NORIKV_NODE_ID: db3
      NORIKV_RPC_ADDR: 0.0.0.0:7467
      NORIKV_RPC_ADVERTISE: db3:7467
      NORIKV_HTTP_ADDR: 0.0.0.0:8082
      NORIKV_HTTP_ADVERTISE: db3:8082
    ports: ["127.0.0.1:7467:7467", "127.0.0.1:8082:8082"]
    volumes: ["db3:/data"]

volumes:
  db1:
  db2:
  db3:
