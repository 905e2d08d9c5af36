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
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// CheckFiles returns the errors of files that are out of reach here, and the faults of the others. It
// defines the users in a store, which must be new, and adds the policy file's warnings to the configuration's.
func CheckFiles(c *config.Config, users *acl.Store) (unread []error, faults error) {
	silent, err := logging.New(new(config.Default()))
	if err != nil {
		return nil, err
	}
	silent.SetLevel("nothing")
	for _, err := range []error{loadUsers(c, users, silent), loadPolicies(c, silent), loadTLS(c), peer.CheckClientCertificate(c, silent)} {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			unread = append(unread, err)
		} else {
			faults = errors.Join(faults, err)
		}
	}
	return unread, faults
}

// loadPolicies returns an error unless a start would apply the policy file.
func loadPolicies(c *config.Config, log *logging.Logger) error {
	kept, _ := storage.ReadKeptPolicies(vfs.OS{}, c) // a start goes on without them too
	policies, err := policycmd.Resume(kept, c.Path(c.PolicyFile), shard.New(1).ForPolicies(), log, func() int64 { return 0 })
	if err != nil {
		return err
	}
	err = policies.LoadError()
	switch {
	case err == nil:
		c.Warnings = append(c.Warnings, policies.Warnings()...)
		return nil
	case errors.Is(err, fs.ErrPermission): // the server may run as another user
		return err
	}
	// The kept policies show that this is the server's machine, so even a missing file is a fault.
	return fmt.Errorf("the server keeps its old policies, also after a restart: %s", err.Error())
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
