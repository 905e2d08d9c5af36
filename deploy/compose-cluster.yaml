# A master with two replicas, to try automatic failover. In production, each node has its own machine.
# Export a password as PASSWORD first, such as the output of "openssl rand -hex 16".
#
#     docker compose -f deploy/compose-cluster.yaml up
#     docker compose -f deploy/compose-cluster.yaml run --rm cli -h cellserver -p 6380 CL.THROTTLE user:1 15 30 60
#
# Any Redis client in this file's network can use cellserver:6380. That name leads to all nodes that run.
#
# The first up builds the image. After git pull, add --build to build it again.
name: cellserver-cluster
x-node: &node
  image: cellserver:1.2.0
  pull_policy: never # otherwise Compose first looks for this name on Docker Hub, where it is not ours
  environment: {REDISCLI_AUTH: "${PASSWORD:?the nodes need a password}"}
  # The password goes into a file in memory, since ps would show an option. Compose cannot make a
  # secret of a variable for a read-only container.
  entrypoint:
    ["/bin/sh", "-ec",
     'mkdir -p -m 700 /dev/shm/passwords; printf %s "$$REDISCLI_AUTH" >/dev/shm/passwords/default; exec "$$0" "$$@"',
     "/cellserver", "/etc/cellserver.conf", "--bind", "*", "-::*",
     "--cluster-enabled", "yes", "--cluster-nodes", "node1:6379 node2:6379 node3:6379", "--cluster-node-timeout", "3000",
     "--standalone-port", "6380",
     "--password-dir", "/dev/shm/passwords"]
  networks: {default: {aliases: [cellserver]}}
  mem_limit: 256m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 120s # a node that the others need first waits for up to 60s
  restart: unless-stopped
services:
  node1:
    <<: *node
    build: .. # for all nodes, since several builds of one name can collide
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
