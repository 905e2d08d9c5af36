//go:build !unix

package testenv

import "os/exec"

// endWithProcess does nothing on a system without process groups.
func endWithProcess(*exec.Cmd) {}
