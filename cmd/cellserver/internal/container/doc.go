// Package container is what the program does differently in its image, so that the image can take
// the place of Redis's: the entry point, the defaults of redis-server, the settings in other images'
// environment variables, what the health check needs to find the server, and advice on a volume that
// belongs to another user.
//
// The Dockerfile sets CELLSERVER_IMAGE, and none of this applies without it. In particular, a link
// named redis-server on an ordinary machine still listens on loopback only.
//
// # Environment variables
//
// The image logs each variable that it has used. If it cannot apply one, the start fails and names it.
//
// VALKEY_EXTRA_FLAGS holds options that override those in the container's command. REDIS_ARGS and
// REDIS_EXTRA_FLAGS hold options that the command overrides.
//
// The other variables are Bitnami's, and apply only if the container has no command. Their names may also
// begin with VALKEY_, or end in _FILE to name a file that holds the value.
//
//   - REDIS_PASSWORD sets requirepass, unless the configuration has passwords of its own.
//   - ALLOW_EMPTY_PASSWORD=yes sets protected-mode no.
//   - REDIS_PORT_NUMBER, REDIS_DATA_DIR, REDIS_ACLFILE, REDIS_OVERRIDES_FILE, REDIS_AOF_ENABLED,
//     REDIS_RDB_POLICY, REDIS_RDB_POLICY_DISABLED, REDIS_DISABLE_COMMANDS and
//     REDIS_ALLOW_REMOTE_CONNECTIONS work as in Bitnami's image.
//   - REDIS_REPLICATION_MODE=replica, and REDIS_TLS_ENABLED=yes with a certificate, make the start fail.
//     The server needs the directives instead.
//
// # The health check
//
// The built-in health check needs the password, either in REDISCLI_AUTH or in the configuration file.
// Without the password, the check passes even while the data is still loading.
package container
