// Skein is one static binary: daemon, supervisor and command line. For systems other than Linux it is the command line alone.
//
// Go would read the cgroup's CPU limit every second, to follow a change of it. That is a thirtieth of what an idle manager does.
//
//go:debug updatemaxprocs=0
package main

import (
	"os"

	"skein/cmd/cli"
)

// version is the release that this source is, or leads to. In a package, the linker sets it.
var version = "0.17.0"

func main() {
	superviseIfAsked() // first of all: the supervisor forks its zygote while this process is small
	os.Exit(cli.Main(version, serverVerbs()...))
}
