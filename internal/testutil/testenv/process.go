package testenv

import (
	"context"
	"os/exec"
)

// Command is exec.Command for a process that must not outlive the tests. On Unix, it and its
// descendants are killed when the calling process ends, also by a timeout, which runs no cleanups.
// To set more of SysProcAttr, change its fields instead of replacing it.
func Command(name string, arguments ...string) *exec.Cmd {
	return CommandContext(context.Background(), name, arguments...)
}

// CommandContext is Command with a context, as in package exec.
func CommandContext(ctx context.Context, name string, arguments ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, name, arguments...)
	endWithProcess(command)
	return command
}
