package server

import (
	"errors"

	"github.com/cellserver/cellserver/internal/server/aclcmd"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/server/preflight"
)

// CheckConfig returns the faults that Validate finds, or else one in the ports or in the user and
// rename-command lines, which only a server can interpret. It opens no file and no port.
func CheckConfig(config Config) error {
	if err := config.Validate(); err != nil {
		return err
	}
	if err := preflight.CheckPorts(&config); err != nil {
		return err
	}
	if config.ACLFile != "" && len(config.Users) > 0 {
		return errors.New("aclfile cannot be combined with user lines: move those into that file")
	}
	commands := newOperations(&config)
	users := newACL(commands)
	if err := aclcmd.DefineUsers(users, &config, config.Users); err != nil {
		return err
	}
	return cmdinfo.NewRenamer(commands.names, users.Catalogue().Absent()).Rename(config.Renames)
}

// CheckConfigFiles reads the users, passwords, policies and certificates that a valid configuration
// names, and returns the faults that would stop a start or keep it from applying the policy file.
// A file that is missing or closed to this user
// is no fault, since the configuration may be for another machine: unread says which those are. It
// writes nothing, and loads no keys. It may add to the configuration's Warnings.
func CheckConfigFiles(config *Config) (unread []error, err error) {
	users := newACL(newOperations(config))
	unread, err = preflight.CheckFiles(config, users)
	if users.HasLostRequirePass() {
		config.Warnings = append(config.Warnings, aclcmd.LostRequirePass)
	}
	return unread, err
}
