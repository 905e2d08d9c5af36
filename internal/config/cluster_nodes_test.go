package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestClusterNodes(t *testing.T) {
	const on = "cluster-enabled yes\n"
	for content, want := range map[string]string{
		on + "cluster-nodes a:1 10.0.0.1:65535 [::1]:3":             "<nil>",
		on + "cluster-nodes \"a:1 b:1 c:1 d:1\"\ncluster-masters 2": "<nil>",
		"cluster-nodes \"\"":                                "<nil>",
		"cluster-nodes a:1":                                 "needs cluster-enabled yes",
		on + "cluster-masters 3":                            "needs cluster-nodes",
		on + "cluster-nodes a:1 b:1 c:1\ncluster-masters 2": "the 3 cluster-nodes cannot be 2 masters",
		on + "cluster-nodes a:1\ncluster-masters 0":         "between 1 and",

		on + "standalone-port 1": "<nil>",
		"standalone-port 1":      "need cluster-enabled yes",
		on + "cluster-nodes a:1 b:1\ncluster-masters 2\nstandalone-port 1": "need a cluster with one master",
		on + "tls-standalone-port 1\ntls-port 2":                           "tls-ca-cert-file",
		on + "tls-standalone-port 1\ntls-ca-cert-file ca":                  "needs tls-port",
		on + "cluster-nodes a:1 A:1":                                       "A:1 is named twice",
		on + "cluster-nodes a b":                                           `"a" is not host:port`,
		on + "cluster-nodes a:1,b:1":                                       "is not host:port",
		on + "cluster-nodes a:0":                                           "is not host:port",
		on + "cluster-nodes a:65536":                                       "is not host:port",
		on + "cluster-nodes :1":                                            "is not host:port",
		on + "cluster-nodes a:1 # the first":                               `"#" is not host:port`,
	} {
		c, err := load(t, content)
		if err == nil {
			err = c.Validate()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}
