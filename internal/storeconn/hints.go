package storeconn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// hints say what to do in place of the URL parameters of go-redis, redis-py and ioredis. The library,
// cellgate and the tools all show them, so each names the settings of both kinds.
var hints = []struct{ parameters, hint string }{
	{"username password", "write user:password@ before the host"},
	{
		"socket_timeout timeout read_timeout write_timeout pool_timeout commandTimeout",
		"use Config.Timeout, or cellgate's --store-timeout",
	},
	{"socket_connect_timeout dial_timeout connectTimeout", "remove it, or use the library's Config.ConnectTimeout"},
	{"ssl tls", "use the scheme rediss://"},
	{
		"ssl_cert_reqs ssl_check_hostname skip_verify",
		"rediss:// verifies certificates; to change that, use Config.TLS or the program's TLS settings",
	},
	{
		"ssl_ca_certs ssl_ca_data ssl_ca_path ssl_certfile ssl_keyfile ssl_password ssl_min_version ssl_ciphers",
		"use Config.TLS or the program's TLS settings",
	},
	{"master_name", "use master_set"},
	{
		"max_connections pool_size pool_fifo min_idle_conns max_idle_conns max_active_conns conn_max_idle_time " +
			"conn_max_lifetime health_check_interval socket_keepalive retry_on_timeout retry_on_error max_retries " +
			"min_retry_backoff max_retry_backoff max_redirects protocol client_name decode_responses encoding",
		"remove it, since connections and retries need no settings",
	},
}

// refuse returns the error for a parameter that a URL cannot have. It quotes only a name that is known:
// any other may be part of a password.
func refuse(parameter string) error {
	for _, h := range hints {
		if slices.Contains(strings.Fields(h.parameters), parameter) {
			return fmt.Errorf("parameter %s is not supported: %s", parameter, h.hint)
		}
	}
	return errors.New("unknown parameter; there are addr, db, master_set, sentinel_username and sentinel_password")
}
