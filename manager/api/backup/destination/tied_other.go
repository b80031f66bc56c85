//go:build !linux

package destination

import "os/exec"

func runTied(cmd *exec.Cmd) error { return cmd.Run() }
