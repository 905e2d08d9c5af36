package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/cellserver/cellserver/server"
)

// checkConfig validates the arguments of a server, without starting one.
func checkConfig(args []string) error {
	if len(args) == 0 {
		return errors.New("--config needs a server's arguments, such as its configuration file")
	}
	settings := server.DefaultConfig()
	if err := settings.Load(args, os.Stdin); err != nil {
		return err
	}
	if err := server.CheckConfig(settings); err != nil {
		return err
	}
	unread, err := server.CheckConfigFiles(settings)
	if err != nil {
		return err
	}
	for _, warning := range settings.Warnings {
		fmt.Println("warning:", warning)
	}
	fmt.Println("not checked: the data files, whether dir and logfile can be written, and whether the addresses can be bound")
	if settings.ClusterNodes != "" { // the nodes often share a file, and get their own names as options
		fmt.Println("not checked: whether cluster-nodes names this node")
	}
	for _, err := range unread {
		fmt.Println("not checked:", err)
	}
	if len(unread) > 0 {
		fmt.Println("the directives are valid, but a start fails unless it can read those files")
	} else {
		fmt.Println("the configuration is valid")
	}
	return nil
}
