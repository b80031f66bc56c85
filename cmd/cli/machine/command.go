// Package machine is "skein machine": it makes a cluster of Linux machines from a laptop, by the user's own ssh. It keeps no state of its own.
// Each step looks at the machines and the cluster first, so a command can be run again after any failure.
package machine

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
)

// Command is "skein machine".
func Command(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "machine", Short: "Add, reboot and remove the machines of a cluster, by SSH"}
	list := daemon.ListCommand(d, "List the machines", "/nodes", output.Table[swarm.Node]{
		Header: []string{"NAME", "ROLE", "STATE", "AVAILABILITY", "ADDRESS", "SSH", "VERSION"},
		Row: func(n swarm.Node) []string {
			return []string{n.Description.Hostname, string(n.Spec.Role), string(n.Status.State), string(n.Spec.Availability), addressOf(n).String(),
				n.Spec.Labels[labelSSH], n.Description.Engine.EngineVersion}
		},
	})
	cmd.AddCommand(addCommand(d), list, removeCommand(d), rebootCommand(d))
	return cmd
}

func completeNodes(d daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(d, "/nodes", func(n swarm.Node) string { return n.Description.Hostname })
}

// consent has the flags of a command that shows its plan first.
type consent struct{ yes, planOnly bool }

func consentFlags(cmd *cobra.Command) *consent {
	c := &consent{}
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "Do not ask after the plan")
	cmd.Flags().BoolVar(&c.planOnly, "plan", false, "Show the plan and change nothing")
	return c
}

// given reports whether to go on.
func (c *consent) given(cmd *cobra.Command) (bool, error) {
	if c.planOnly || c.yes {
		return !c.planOnly, nil
	}
	yes, err := output.Confirm(cmd, "\nGo on?")
	if err == nil && !yes {
		err = errors.New("nothing was changed; --yes goes on without asking")
	}
	return yes, err
}

// progress says what happens on machines that are worked on side by side.
type progress struct {
	mu  sync.Mutex
	out io.Writer
}

func (p *progress) say(machine, format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.out, printable.Line(machine+": "+fmt.Sprintf(format, args...)))
}

// again says that what has failed can be repeated.
func again(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nWhat is done stays. Run the command again to go on", err)
}
