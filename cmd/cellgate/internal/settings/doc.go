// Package settings reads cellgate's flags and the environment variables of envoyproxy/ratelimit.
//
// A flag beats a variable. A variable that has no effect here is listed in [Settings.Ignored], and
// one that cannot be ignored safely, such as another backend, is an error.
//
// It is also an error to set a certificate, key, CA or SAN for a connection whose TLS is off, a SAN
// for gRPC clients without a CA, or the store's credentials, TLS or type without its URL.
//
// An empty variable counts as unset, except that an empty CELLGATE_STORE or REDIS_URL is an error. A
// port of 0 picks a free port, and GRPC_UDS names a Unix socket for gRPC. Any LOCAL_CACHE_SIZE_IN_BYTES
// above 0 turns on --deny-cache. CELLGATE_RULES can list several paths, separated by colons, or by
// semicolons on Windows.
//
// When cellgate connects to the store or to the xDS server, it trusts the system's CAs in addition to
// those in the given file. When it verifies gRPC clients, it trusts only those in the file.
//
// # Variables of envoyproxy/ratelimit that have no flag
//
// Rule files are read from RUNTIME_ROOT/RUNTIME_SUBDIRECTORY/RUNTIME_APPDIRECTORY, whose last part is
// config by default. RUNTIME_IGNOREDOTFILES skips the names there that begin with a dot, as --rules always
// does. Unless RUNTIME_WATCH_ROOT is false, anything named config.* that is next to the directory config/
// at startup is read too.
//
// For xDS:
//
//   - CONFIG_GRPC_XDS_NODE_* give the node ID and the metadata, as key=value,...
//   - CONFIG_GRPC_XDS_CLIENT_* give the client certificate, its key, and further headers, as name:value,...
//   - CONFIG_GRPC_XDS_SERVER_USE_TLS and CONFIG_GRPC_XDS_SERVER_TLS_* say whether the server uses TLS,
//     which CA must have signed its certificate, and which name that certificate must contain.
//   - FORCE_START_WITHOUT_INITIAL_CONFIG starts serving before the server has sent any rules.
//   - XDS_CLIENT_BACKOFF_* set the wait between attempts, which grows from 1s to 30s, with jitter.
//   - XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES bounds a message from the server. The default is 64 MiB.
//
// REDIS_TYPE says what REDIS_URL contains: one server with single, which is the default, nodes with
// cluster, or the master's name and the Sentinels with sentinel. REDIS_SOCKET_TYPE is tcp or unix, and is
// inferred from REDIS_URL by default.
//
// For limits and responses:
//
//   - QUOTA_MODE puts rules into quota mode even if they do not set quota_mode.
//   - LIMIT_* turn on and rename the headers RateLimit-Limit, RateLimit-Remaining and RateLimit-Reset.
//     Envoy then adds those headers to its responses, even with --headers none.
//   - RESPONSE_DYNAMIC_METADATA sends Envoy the request's descriptors and the rules' metadata, except for
//     metadata.cellserver.
//
// GRPC_MAX_CONNECTION_* give the age at which a gRPC connection is ended (24h by default), and how long
// its calls then have to finish (1h by default). GRPC_CLIENT_TLS_SAN is a name that the certificate of
// each gRPC client must contain.
//
// For health checks and metrics:
//
//   - HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED makes health checks fail while there are no rules.
//   - DISABLE_STATS turns off the listener of USE_PROMETHEUS. The debug port always serves /metrics.
//   - NEAR_LIMIT_RATIO is the share of a limit above which a hit counts as near it. The default is 0.8.
//   - PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS reports response times in milliseconds instead of seconds.
package settings
