package deploy

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// AwaitUpdates waits for the verdicts on the updates that a rotation has begun, and returns the first that is no success.
func AwaitUpdates(c daemon.Client, cmd *cobra.Command, services []string) error {
	r := newRun(c, cmd)
	fmt.Fprintln(cmd.ErrOrStderr(), "Waiting for the verdict. Ctrl-C leaves the update running.")
	for len(services) > 0 {
		var running []string
		for i, name := range services {
			// All are asked in each round, since the managers keep some verdicts only for a minute.
			path := "/skein/updates/" + url.PathEscape(name)
			if i == 0 {
				path += "?wait=1"
			}
			var verdict project.Verdict
			if err := r.persist(http.MethodGet, path, nil, &verdict); err != nil {
				return fmt.Errorf("the update of service %s goes on, but its verdict cannot be read: %w", printable.Line(name), err)
			}
			switch {
			case verdict.State == project.Succeeded:
				fmt.Fprintf(cmd.OutOrStdout(), "service %s: update succeeded\n", printable.Line(name))
			case verdict.State.Done():
				return r.failure(fmt.Sprintf("Update of service %s %s", printable.Line(name), verdict.State), verdict)
			default:
				running = append(running, name)
			}
		}
		services = running
	}
	return nil
}
