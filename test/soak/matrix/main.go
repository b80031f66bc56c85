// Package matrix shows that published ports keep the client's address: every entry node × placement of the task × {tcp4, tcp6, udp4, udp6}, by
// an outside client, processes of nodes, containers, and several entry nodes at once with one and the same client port. It starts a
// development cluster of its own and removes it again. See README.md.
package matrix

import (
	"context"
	"fmt"

	"skein/test/soak/program"
)

// Run runs the program; see [program.Func].
func Run(ctx context.Context, args []string) (broken int, err error) {
	o := options{}
	fs := program.Flags("matrix", &o.name, "mtrx", &o.binary)
	fs.IntVar(&o.nodes, "nodes", 3, "number of nodes, the first of which is the manager")
	fs.BoolVar(&o.ipv6, "ipv6", false, "the nodes have IPv6 addresses alone, and tunnels over them")
	fs.IntVar(&o.requests, "requests", 10_000, "requests of the outside client per protocol")
	fs.IntVar(&o.clients, "clients", 8, "requests at a time")
	_ = fs.Parse(args) // exits on an error
	return run(ctx, o, func(format string, a ...any) { fmt.Printf(format+"\n", a...) })
}
