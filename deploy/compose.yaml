# The server behind an application.
# Export a password as PASSWORD first, such as the output of "openssl rand -hex 16".
#
#     docker compose -f deploy/compose.yaml up
#
# It reads the example policies.conf beside this file. For your own, set POLICIES to the folder that
# has your policies.conf, such as POLICIES=$PWD/limits. The container's user must be able to read both.
#
# The first up builds the image. After git pull, add --build to build it again.
name: cellserver
services:
  cellserver:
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
    ports: ["127.0.0.1:6379:6379"]
    volumes:
      - data:/data
      # The folder, because a mounted file stays the old one when an editor replaces it.
      - {type: bind, source: "${POLICIES:-.}", target: /etc/policies, read_only: true}
    mem_limit: 256m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 60s
    restart: unless-stopped
volumes:
  data:
