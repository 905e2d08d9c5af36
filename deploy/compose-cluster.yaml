# A master with two replicas, to try automatic failover. In production, each node has its own machine.
#
#     PASSWORD=... docker compose -f deploy/compose-cluster.yaml up
#     PASSWORD=... docker compose -f deploy/compose-cluster.yaml run --rm cli -h cellserver -p 6380 CL.THROTTLE user:1 15 30 60
#
# Any Redis client in this file's network can use cellserver:6380. That name leads to all nodes that run.
x-node: &node
  build: ..
  image: cellserver:0.8.0
  entrypoint:
    ["/cellserver", "/etc/cellserver.conf", "--include", "/etc/durable.conf", "--bind", "*", "-::*",
     "--cluster-enabled", "yes", "--cluster-nodes", "node1:6379 node2:6379 node3:6379", "--cluster-node-timeout", "3000",
     "--standalone-port", "6380",
     "--requirepass", "${PASSWORD:?the nodes need a password}", "--masterauth", "${PASSWORD}"]
  networks: {default: {aliases: [cellserver]}}
  mem_limit: 256m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 60s
  restart: unless-stopped
services:
  node1:
    <<: *node
    command: ["--cluster-announce-hostname", "node1"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    command: ["--cluster-announce-hostname", "node2"]
    volumes: ["data2:/data"]
  node3:
    <<: *node
    command: ["--cluster-announce-hostname", "node3"]
    volumes: ["data3:/data"]
  cli:
    image: redis:7
    profiles: [cli] # only for docker compose run
    environment: {REDISCLI_AUTH: "${PASSWORD}"}
    entrypoint: ["redis-cli", "-c", "-h", "node1"]
volumes:
  data1:
  data2:
  data3:
