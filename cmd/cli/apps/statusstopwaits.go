package apps

import (
	"fmt"
	"io"
)

// printStopWaits names the services whose new tasks wait for old ones to stop. The table shows only that tasks are missing.
func printStopWaits(w io.Writer, shown []service) {
	for _, s := range shown {
		if s.StopWait == nil {
			continue
		}

		fmt.Fprintln(w)
		printWrapped(w, s.Name+": "+s.StopWait.Text)
		if s.StopWait.StartFirstHelps {
			printWrapped(w, "  If old and new tasks may run side by side, set update_config.order: start-first.")
			printWrapped(w, "  See: skein why "+s.Name)
		}
	}
}
