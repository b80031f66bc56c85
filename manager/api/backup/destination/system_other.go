//go:build !linux

package destination

import (
	"context"
	"errors"
	"os"
	"os/exec"
)

// Only clients run here. They have no Restic.Dir, and restore no volumes.

func runTied(cmd *exec.Cmd, _ disguise) error { return cmd.Run() }

func canDisguise() bool { return false }

func tryLockFile(*os.File, lockKind) error { return errors.ErrUnsupported }

func freeBytes(string) int64 { return 0 }

func punchHoles(context.Context, string) error { return nil }
