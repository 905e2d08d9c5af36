package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/aclcmd"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/passwords"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/shard"
)

// CheckFiles returns the errors of files that are out of reach here, and the faults of the others. It
// defines the users in a store, which must be new, and adds the policy file's warnings to the configuration's.
func CheckFiles(c *config.Config, users *acl.Store) (unread []error, faults error) {
	silent, err := logging.New(new(config.Default()))
	if err != nil {
		return nil, err
	}
	silent.SetLevel("nothing")
	policies, ofPolicies := policycmd.New(c.Path(c.PolicyFile), shard.New(1).ForPolicies(), silent, func() int64 { return 0 })
	c.Warnings = append(c.Warnings, policies.Warnings()...)
	for _, err := range []error{loadUsers(c, users, silent), ofPolicies, loadTLS(c), peer.CheckClientCertificate(c, silent)} {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			unread = append(unread, err)
		} else {
			faults = errors.Join(faults, err)
		}
	}
	return unread, faults
}

func loadUsers(c *config.Config, store *acl.Store, log *logging.Logger) error {
	if c.ACLFile != "" {
		file, err := os.Open(c.Path(c.ACLFile)) // its loader words errors as Redis does, and drops the cause
		if err != nil {
			return fmt.Errorf("aclfile: %w", err)
		}
		defer file.Close()
	}
	users := aclcmd.Users{Store: store, Log: log}
	_, err := passwords.Load(c, store, log, users.LoadUsers)
	return err
}

func loadTLS(c *config.Config) error {
	if c.TLSPort == 0 {
		return nil
	}
	options := peer.TLSOptions(c)
	_, err := peer.LoadTLS(&options)
	if err != nil && options.CACertDir != "" {
		if _, err := os.ReadDir(options.CACertDir); err != nil { // LoadTLS takes a missing folder for an empty one
			return fmt.Errorf("tls-ca-cert-dir: %w", err)
		}
	}
	return err
}
