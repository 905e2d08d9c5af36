package server

import (
	"fmt"

	"github.com/cellserver/cellserver/server/internal/cmdinfo"
)

// CheckConfig returns the faults that Validate finds, or else one in the user and rename-command
// lines, which only a server can interpret. It opens no file and no port.
func CheckConfig(config Config) error {
	if err := config.Validate(); err != nil {
		return err
	}
	commands := newOperations(&config)
	users := newACL(commands)
	users.SetChannelsByDefault(config.ACLPubSubDefault == "allchannels")
	for _, line := range config.Users {
		if err := users.Define(line.Words[1], line.Words[2:]); err != nil {
			return fmt.Errorf("%s: %w", line.Source, err)
		}
	}
	return cmdinfo.NewRenamer(commands.names, users.Catalogue().Absent()).Rename(config.Renames)
}
