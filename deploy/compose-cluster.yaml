# A cluster of three masters for trying out; in earnest each node has its own machine:
#
#     PASSWORD=... docker compose -f deploy/compose-cluster.yaml up
#     docker compose -f deploy/compose-cluster.yaml exec tools redis-cli -c -h node1 CL.THROTTLE user:1 15 30 60
x-node: &node
  build: ..
  image: cellserver:0.6.0
  entrypoint:
    ["/cellserver", "/etc/cellserver.conf", "--bind", "*", "-::*", "--cluster-enabled", "yes",
     "--requirepass", "${PASSWORD:?the nodes need a password}", "--masterauth", "${PASSWORD}"]
  mem_limit: 256m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
services:
  node1:
    <<: *node
    command: ["--cluster-announce-hostname", "node1"] # addresses may differ after a restart
    volumes: ["data1:/data"]
  node2:
    <<: *node
    command: ["--cluster-announce-hostname", "node2"] # addresses may differ after a restart
    volumes: ["data2:/data"]
  node3:
    <<: *node
    command: ["--cluster-announce-hostname", "node3"] # addresses may differ after a restart
    volumes: ["data3:/data"]
  tools:
    image: redis:7
    environment: {REDISCLI_AUTH: "${PASSWORD}"}
    # The second time, the nodes are a cluster already.
    command: ["sh", "-c", "sleep 3; redis-cli --cluster create node1:6379 node2:6379 node3:6379 --cluster-yes; sleep infinity"]
    depends_on: [node1, node2, node3]
volumes:
  data1:
  data2:
  data3:
