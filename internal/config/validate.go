package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/netio"
)

// Validate returns every fault of a configuration as a whole, joined, or nil.
func (c *Config) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.Port < 0 || c.Port > 65535 {
		fault("port must be between 0 and 65535")
	}
	if c.Shards < 1 || c.Shards > maxShards {
		fault("shards must be between 1 and %d", maxShards)
	}
	if c.ClusterEnabled && c.ReplicaOf != "" {
		fault("replicaof directive not allowed in cluster mode")
	}
	if err := c.checkNodeTimeout(); err != nil {
		faults = append(faults, err)
	}
	switch nodes := len(strings.Fields(c.ClusterNodes)); {
	case nodes == 0 && c.ClusterMasters > 1:
		fault("cluster-masters needs cluster-nodes")
	case nodes > 0 && !c.ClusterEnabled:
		fault("cluster-nodes needs cluster-enabled yes")
	case nodes > 0 && (c.ClusterMasters < 1 || nodes%c.ClusterMasters != 0):
		fault("the %d cluster-nodes cannot be %d masters with the same number of replicas each", nodes, c.ClusterMasters)
	}
	switch {
	case c.HasStandalonePort() && !c.ClusterEnabled:
		fault("standalone-port and tls-standalone-port need cluster-enabled yes: a single server takes plain clients on its ordinary port")
	case c.HasStandalonePort() && c.ClusterMasters > 1:
		fault("standalone-port and tls-standalone-port need a cluster with one master, but cluster-masters is %d", c.ClusterMasters)
	case c.TLSStandalonePort != 0 && (c.TLSPort == 0 || c.TLS.CACertFile+c.TLS.CACertDir == ""):
		fault("tls-standalone-port needs tls-port, and tls-ca-cert-file or tls-ca-cert-dir, since nodes relay to the master by TLS")
	}
	// These take any number of words, so a comment after them has been read as addresses.
	if (c.Port != 0 || c.TLSPort != 0) && slices.ContainsFunc(c.Bind, beginsComment) {
		fault("bind has an address that begins with #: %s", commentsStandAlone)
	}
	if c.MetricsPort != 0 && slices.ContainsFunc(c.MetricsBind, beginsComment) {
		fault("metrics-bind has an address that begins with #: %s", commentsStandAlone)
	}
	if c.PasswordDir != "" && c.ACLFile != "" {
		fault("password-dir needs user lines in place of aclfile, since ACL LOAD would drop its passwords")
	}
	if c.MaxClients < 1 {
		fault("maxclients must be at least 1")
	}
	if here := netio.FrontEnds(); !slices.Contains(here, c.IO) {
		fault("io must be %s on this system", strings.Join(here, " or "))
	}
	return errors.Join(faults...)
}

// checkNodeTimeout refuses 0 in cluster mode only, where every lease would expire at once.
func (c *Config) checkNodeTimeout() error {
	if c.ClusterEnabled && c.ClusterNodeTimeoutMillis < 1 {
		return errors.New("cluster-node-timeout must be at least 1 in cluster mode")
	}
	return nil
}
