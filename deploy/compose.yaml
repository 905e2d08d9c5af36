# The server behind an application:
#
#     PASSWORD=... docker compose -f deploy/compose.yaml up
services:
  cellserver:
    build: ..
    image: cellserver:0.6.0
    command: ["--requirepass", "${PASSWORD:?the server needs a password}"]
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
    mem_limit: 256m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 60s
    restart: unless-stopped
volumes:
  data:
