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
	for _, warning := range settings.Warnings {
		fmt.Println("warning:", warning)
	}
	fmt.Println("the configuration is valid")
	return nil
}
