# An image with the server and nothing else:
#
#     docker build -t cellserver .
#     docker run -p 6379:6379 -v cellserver:/data cellserver --requirepass PASSWORD
#
# Without a password protected-mode turns away everyone outside the container. What follows the image's name are directives; a
# configuration file goes to /etc/cellserver.conf.

FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags='-s -w' -o /out/cellserver ./cmd/cellserver
RUN go run github.com/google/go-licenses/v2@v2.0.1 save ./cmd/cellserver --save_path /out/licenses
RUN cp "$(go env GOROOT)/LICENSE" /out/licenses/go
RUN mkdir /out/data

FROM scratch
COPY --from=build /out/cellserver /cellserver
COPY --from=build /out/licenses /licenses
COPY --from=build /src/cellserver.conf /etc/cellserver.conf
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 6379
# Loopback, which files name by default, would be the container's own.
ENTRYPOINT ["/cellserver", "/etc/cellserver.conf", "--bind", "*", "-::*"]
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/cellserver", "ping", "/etc/cellserver.conf"]
