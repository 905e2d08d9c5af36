package storeconn

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	for text, want := range map[string]Target{
		"redis://host":                {Network: "tcp", Addrs: []string{"host:6379"}},
		"REDIS://[::1]/":              {Network: "tcp", Addrs: []string{"[::1]:6379"}},
		"rediss://u:p%40%2F@host:1/3": {Network: "tcp", Addrs: []string{"host:1"}, TLS: true, Username: "u", Password: "p@/", DB: 3},
		"redis://:p@a?addr=b:2&addr=[::2]:3&db=1": {
			Network: "tcp", Addrs: []string{"a:6379", "b:2", "[::2]:3"}, Password: "p", DB: 1,
		},
		"redis://a?addr=b&master_set=m&sentinel_username=u&sentinel_password=p": {
			Network: "tcp", Addrs: []string{"a:26379", "b:26379"}, MasterSet: "m", SentinelUsername: "u", SentinelPassword: "p",
		},
		"unix://:p@/run/cell.sock?db=2":  {Network: "unix", Addrs: []string{"/run/cell.sock"}, Password: "p", DB: 2},
		"unix://u@/s?db=0&password=p%40": {Network: "unix", Addrs: []string{"/s"}, Username: "u", Password: "p@"},
	} {
		if got, err := ParseURL(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestMalformedURLs(t *testing.T) {
	for _, text := range []string{
		"host:6379", "127.0.0.1:6379", "http://host", "redis://", "redis://:6379", "redis://host:0", "redis://host:65536",
		"redis://a:1,b:2", "redis://a,b", "redis://host/x", "redis://host/-1", "redis://host/1/2", "redis://host/1?db=2",
		"redis://host?addr=", "redis://host?addr=::1", "redis://host?db=1&db=2", "redis://host?master_set=", "redis://host?a;b",
		"redis://host?skip_verify=true", "redis://host?sentinel_password=secret", "unix://host/path", "unix://",
		"unix:///path?addr=host", " redis://host", "redis://host\n",
		"redis://u:secret%zz@host", "redis://u:secret/@host", "redis://u:1/secret@host", "redis://u:1?secret@host",
		"redis://u:1#secret@host", "secret://host", "redis://u:1?ssl_secret=@host", "unix://:secret@/s?password=secret",
		"unix:///s?password=", "unix:///s?password=secret&password=secret",
	} {
		if _, err := ParseURL(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestParametersOfOtherClientsGetAHint(t *testing.T) {
	for parameter, hint := range map[string]string{
		"password": "user:password@", "read_timeout": "Config.Timeout", "socket_timeout": "--store-timeout",
		"dial_timeout": "Config.ConnectTimeout", "ssl": "rediss://", "ssl_cert_reqs": "verifies certificates",
		"ssl_ca_certs": "Config.TLS", "master_name": "master_set", "pool_size": "remove it",
	} {
		_, err := ParseURL("redis://host?" + parameter + "=secret")
		text := fmt.Sprint(err)
		if !strings.Contains(text, "parameter "+parameter) || !strings.Contains(text, hint) || strings.Contains(text, "secret") {
			t.Errorf("%s: got %v", parameter, err)
		}
	}
}

func TestServerName(t *testing.T) {
	for _, c := range []struct{ addr, seeds, want string }{
		{"cell.example:1", "cell.example:1", "cell.example"},
		{"10.0.0.2:1", "cell.example:1", "cell.example"},
		{"node2.example:1", "cell.example:1", "node2.example"},
		{"10.0.0.2:1", "10.0.0.1:1", "10.0.0.2"},
		{"10.0.0.2:1", "cell.example:1 10.0.0.2:1", "10.0.0.2"},
	} {
		if got := serverName(c.addr, strings.Fields(c.seeds)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
