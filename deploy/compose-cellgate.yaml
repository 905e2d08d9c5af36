# cellgate with cellserver as its store, for a proxy on the host.
# Export a password as PASSWORD first, such as the output of "openssl rand -hex 16".
#
#     docker compose -f deploy/compose-cellgate.yaml up
#     curl -i localhost:8080/check
#
# The store reads the example policies.conf beside this file. For your own, set POLICIES to the folder
# that has your policies.conf, such as POLICIES=$PWD/limits. The container's user must be able to read both.
#
# The first up builds the images. After git pull, add --build to build them again.
name: cellserver # as in compose.yaml, so the store keeps its data when you add cellgate
x-hardened: &hardened
  mem_limit: 256m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
services:
  cellserver:
    <<: *hardened
    build: ..
    image: cellserver:1.2.0
    pull_policy: never # otherwise Compose first looks for this name on Docker Hub, where it is not ours
    environment: {REDISCLI_AUTH: "${PASSWORD:?the server needs a password}"}
    # The password goes into a file in memory, since ps would show an option. Compose cannot make a
    # secret of a variable for a read-only container.
    entrypoint:
      ["/bin/sh", "-ec",
       'mkdir -p -m 700 /dev/shm/passwords; printf %s "$$REDISCLI_AUTH" >/dev/shm/passwords/default; exec "$$0" "$$@"',
       "docker-entrypoint.sh"]
    command:
      ["--policy-file", "/etc/policies/policies.conf", "--password-dir", "/dev/shm/passwords"]
    volumes:
      - data:/data
      - {type: bind, source: "${POLICIES:-.}", target: /etc/policies, read_only: true}
    stop_grace_period: 60s
  cellgate:
    <<: *hardened
    build: {context: .., target: cellgate}
    image: cellgate:1.2.0
    pull_policy: never
    environment:
      CELLGATE_RULES: /etc/cellgate/rules.yaml
      # Unlike a URL in CELLGATE_STORE, these take any password without escaping.
      REDIS_URL: cellserver:6379
      REDIS_AUTH: default:${PASSWORD}
      # Docker's address ranges. The host's connections arrive from the network's gateway. Add those
      # of a load balancer before the proxy.
      CELLGATE_TRUSTED_PROXIES: 172.16.0.0/12,192.168.0.0/16
    # The last is for /metrics. On the host, 9090 is usually Prometheus's own port.
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:8081:8081", "127.0.0.1:6070:9090"]
    # The directory, because a mounted file stays the old one when an editor replaces it.
    volumes: ["./cellgate:/etc/cellgate:ro"]
    depends_on: [cellserver]
volumes:
  data:
