# An image with the server:
#
#     docker build -t cellserver .
#     mkdir -p ~/.cellserver/passwords && chmod 700 ~/.cellserver
#     test -s ~/.cellserver/passwords/default || openssl rand -hex 16 >~/.cellserver/passwords/default
#     docker run -p 127.0.0.1:6379:6379 -v ~/.cellserver/passwords:/etc/passwords:ro \
#         -v cellserver:/data cellserver --password-dir /etc/passwords
#
# Without a password protected-mode turns away everyone outside the container. What follows the image's name are directives; a
# configuration file goes to /etc/cellserver.conf.
#
# It also takes the commands and health checks of Redis's image: see "Replacing a Redis image" in docs/operate/server.md.
#
# For policies, mount the folder of your policy file with -v "$PWD/deploy:/etc/policies:ro", and add
# --policy-file /etc/policies/policies.conf.
#
# That image has /cellgate too. The target cellgate is an image that runs it:
#
#     docker build --target cellgate -t cellgate .
#     docker run -p 127.0.0.1:8080:8080 -v "$PWD/deploy/cellgate:/etc/cellgate:ro" \
#         -e CELLGATE_RULES=/etc/cellgate/rules.yaml cellgate

# The compiler runs on the building machine's processor. Debian 12's builders do not set BUILDPLATFORM: its Docker then
# needs the word linux, and its Podman needs an empty value, which it gets because it does not see NATIVE here.
ARG NATIVE=linux
FROM --platform=${BUILDPLATFORM:-$NATIVE} golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags='-s -w' -o /out/ ./cmd/cellserver ./cmd/cellgate
RUN go run github.com/google/go-licenses/v2@v2.0.1 save ./cmd/cellserver ./cmd/cellgate --save_path /out/licenses
RUN cp "$(go env GOROOT)/LICENSE" /out/licenses/go
RUN mkdir /out/bin /out/links /out/volume
# A new volume gets this folder's mode, so it suits any user that a Compose file names.
RUN mkdir -m 777 /out/volume/data
# Envoy Gateway and most manifests for envoyproxy/ratelimit run /bin/ratelimit.
RUN ln -s ../cellgate /out/bin/ratelimit
# With CELLSERVER_IMAGE set, the program acts by the name that it is called with.
RUN for name in cellserver docker-entrypoint.sh redis-server redis-cli valkey-server valkey-cli; do ln -s ../../../cellserver /out/links/$name; done

FROM scratch AS cellgate
COPY --from=build /out/cellgate /cellgate
COPY --from=build /out/bin /bin
COPY --from=build /out/licenses /licenses
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
USER 65532:65532
# Loopback, the default, would be the container's own. The debug port stays there, since it shows the rules and
# profiles to anyone. So the metrics have their own port.
ENV HOST=0.0.0.0 GRPC_HOST=0.0.0.0 USE_PROMETHEUS=true PROMETHEUS_ADDR=:9090
EXPOSE 8080 8081 9090
ENTRYPOINT ["/cellgate"]
# The check sees the container's variables but not its flags: change the port with PORT.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s CMD ["/cellgate", "ping"]

# Commands and health checks in Compose files often need sh and grep.
FROM busybox:1.37.0-musl
COPY --from=build /out/cellserver /cellserver
COPY --from=build /out/cellgate /cellgate
COPY --from=build /out/licenses /licenses
COPY --from=build /usr/share/common-licenses/GPL-2 /licenses/busybox
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /out/links /usr/local/bin
COPY --from=build /src/cellserver.conf /etc/cellserver.conf
COPY --from=build /src/deploy/durable.conf /etc/durable.conf
COPY --from=build --chown=65532:65532 /out/volume /
ENV CELLSERVER_IMAGE=yes PATH=/usr/local/bin:/usr/bin:/bin
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 6379
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/cellserver", "ping"]
