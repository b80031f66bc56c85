//go:build !linux

package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"
)

func superviseIfAsked() {}

// serverVerbs say that they need Linux, whatever follows them.
func serverVerbs() []*cobra.Command {
	refuse := func(cmd *cobra.Command, _ []string) error {
		return fmt.Errorf("%s needs Linux: on %s skein is a client. Run it on a Linux machine, and name that with -H or SKEIN_HOST, as ssh://USER@HOST",
			cmd.CommandPath(), runtime.GOOS)
	}
	verb := func(name string, hidden bool) *cobra.Command {
		return &cobra.Command{Use: name, Short: "Needs Linux", Hidden: hidden, DisableFlagParsing: true, RunE: refuse}
	}
	return []*cobra.Command{verb("daemon", false), verb("dev", false), verb("demo", false), verb("dev-enter", true), verb("migrate-helper", true), verb("supervisor", true)}
}
