// Command soak runs the long programs that break or strain a real cluster. They need root. See README.md.
//
//	go run ./test/soak              # lists them
//	go run ./test/soak flow -help   # the flags of one
//	go run ./test/soak flow -seed 7
package main

import (
	"fmt"
	"os"

	"skein/test/soak/acme"
	"skein/test/soak/chaos"
	"skein/test/soak/endure"
	"skein/test/soak/faults"
	"skein/test/soak/flow"
	"skein/test/soak/linear"
	"skein/test/soak/matrix"
	"skein/test/soak/power"
	"skein/test/soak/program"
	"skein/test/soak/share"
	"skein/test/soak/steady"
	"skein/test/soak/truth"
)

var programs = []struct {
	name  string
	run   program.Func
	about string
}{
	{"acme", acme.Run, "certificates take one order each while leaders are killed in the challenge"},
	{"chaos", chaos.Run, "random faults while clients count failed requests; also rollouts, measure, damage, quorum, restore"},
	{"endure", endure.Run, "one node under hundreds of kills, without memory, with a thousand containers"},
	{"faults", faults.Run, "why and doctor name 40 planted faults, and their commands mend them"},
	{"flow", flow.Run, "every change of a service under clients: no request may fail"},
	{"linear", linear.Run, "the API is linearizable while managers fail"},
	{"matrix", matrix.Run, "published ports keep the client's address on every path"},
	{"power", power.Run, "all managers lose power; files of one are damaged"},
	{"share", share.Run, "nodes get an image from each other while some are killed"},
	{"steady", steady.Run, "memory, goroutines, descriptors and disk use stay level under hours of deploys, scaling and cron"},
	{"truth", truth.Run, "after partitions every node's networks agree with the managers; also addresses"},
}

func main() {
	for _, p := range programs {
		if len(os.Args) > 1 && os.Args[1] == p.name {
			os.Exit(program.Run(p.name, p.run, os.Args[2:]))
		}
	}
	fmt.Fprintln(os.Stderr, "usage: go run ./test/soak NAME [flags], where NAME is one of:")
	for _, p := range programs {
		fmt.Fprintf(os.Stderr, "  %-8s %s\n", p.name, p.about)
	}
	os.Exit(2)
}
