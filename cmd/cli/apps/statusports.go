package apps

import (
	"fmt"
	"io"
)

// printClosedPorts names the services whose published ports lead to no listener. Their tasks run, so the table calls them healthy.
func printClosedPorts(w io.Writer, shown []service) {
	for _, s := range shown {
		if s.ClosedPorts == nil {
			continue
		}

		fmt.Fprintln(w)
		printWrapped(w, s.Name+": "+s.ClosedPorts.Text)
		printWrapped(w, "  "+s.ClosedPorts.Fix+" See: skein why "+s.Name)
	}
}
