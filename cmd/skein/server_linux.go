package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"skein/cmd/daemon"
	"skein/cmd/demo"
	"skein/cmd/dev"
	"skein/cmd/migratehelper"
	"skein/runtime/protect"
	"skein/runtime/supervisor"
)

// superviseIfAsked does not return if this process is to be the supervisor.
func superviseIfAsked() {
	if len(os.Args) < 2 || os.Args[1] != "supervisor" {
		return
	}
	_ = protect.Memory() // The daemon has the same rights, and logs what the host refuses.
	if err := supervisor.Main(os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "skein supervisor:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serverVerbs are those that run a node on this machine.
func serverVerbs() []*cobra.Command {
	return []*cobra.Command{daemon.Command(version), dev.Command(), dev.EnterCommand(), demo.Command(), migratehelper.Command()}
}
