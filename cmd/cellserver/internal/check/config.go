package check

import (
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
)

// checkConfig validates the arguments of a server, without starting one.
func checkConfig(call *cli.Call) error {
	args := call.Args
	if len(args) == 0 {
		return errors.New("--config needs a server's arguments, such as its configuration file")
	}
	settings := config.Default()
	if err := settings.Load(args, call.In); err != nil {
		return err
	}
	if err := server.CheckConfig(settings); err != nil {
		return err
	}
	unread, err := server.CheckConfigFiles(&settings)
	if err != nil {
		return err
	}
	for _, warning := range settings.Warnings {
		fmt.Fprintln(call.Out, "warning:", warning)
	}
	if settings.Given("appendonly") && !settings.AppendOnly {
		fmt.Fprintln(call.Out, "warning: with appendonly no, a crash loses all plans and usage since the last snapshot. Remove that directive to keep them")
	}
	fmt.Fprintln(call.Out, "not checked: the data files, whether dir and logfile can be written, and whether the addresses can be bound")
	if settings.ClusterNodes != "" { // the nodes often share a file, and get their own names as options
		fmt.Fprintln(call.Out, "not checked: whether cluster-nodes names this node")
	}
	for _, err := range unread {
		fmt.Fprintln(call.Out, "not checked:", err)
	}
	if len(unread) > 0 {
		fmt.Fprintln(call.Out, "the directives are valid, but a start fails unless it can read those files")
	} else {
		fmt.Fprintln(call.Out, "the configuration is valid")
	}
	return nil
}
