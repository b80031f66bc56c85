package verbs

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/manager/api/recoverypb"
)

const recoveryTime = "2006-01-02 15:04:05 MST"

// recoveryCommand shows and decides what a restored or forced cluster leaves open.
func recoveryCommand(d daemon.Client) *cobra.Command {
	ask := func(method, path string, show func(io.Writer, recoverypb.Status) error) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, _ []string) error {
			var s recoverypb.Status
			err := d.Ask(cmd, method, path, nil, &s)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), s)
		}
	}
	verb := func(name, short string, show func(io.Writer, recoverypb.Status) error) *cobra.Command {
		return &cobra.Command{Use: name, Short: short, Args: cobra.NoArgs, RunE: ask(http.MethodPost, "/skein/recovery/"+name, show)}
	}
	cmd := &cobra.Command{Use: "recovery", Short: "Show what a restore or a forced cluster leaves to decide", Args: cobra.NoArgs, RunE: ask(http.MethodGet, "/skein/recovery", showRecovery)}
	cmd.AddCommand(
		verb("accept", "Give this cluster up: its nodes follow the recovered one that asks for them", showAccepted),
		verb("take-over", "On a recovered cluster: tell nodes without a leader that their managers are lost for good", showTakeOver),
		verb("confirm", "On a recovered cluster: remove the containers that its state does not know", showConfirmed),
	)
	return cmd
}

func showRecovery(w io.Writer, s recoverypb.Status) error {
	if s.Recovered.IsZero() {
		fmt.Fprintln(w, "This cluster was never restored or forced.")
	} else {
		fmt.Fprintf(w, "This cluster was recovered on %s.\n", s.Recovered.Format(recoveryTime))
	}
	if r := s.Rival; r != nil {
		fmt.Fprintf(w, "A copy of it, recovered on %s, runs at %s and asks for its nodes. They refuse.\n  To give this cluster up for the copy: skein swarm recovery accept\n",
			r.Recovered.Format(recoveryTime), printable.Line(r.Manager))
	}
	showNodes(w, "Nodes whose former cluster has a leader", s.Living, "They follow only after \"skein swarm recovery accept\" there. On one that you have removed, run \"skein swarm leave --force\".")
	showNodes(w, "Nodes that have had another leader since", s.Refusing, "If its managers are lost for good: skein swarm recovery take-over")
	showNodes(w, "Nodes that wait for their former managers", s.Waiting, fmt.Sprintf("They follow after %.0f minutes without a leader at the latest. Sooner: skein swarm recovery take-over", recoverypb.FollowAfter.Minutes()))
	if len(s.Kept) > 0 {
		fmt.Fprintln(w, "Containers that the recovered state does not know, and that their nodes keep:")
		showKept(w, s.Kept)
		fmt.Fprintln(w, "To stop and remove them: skein swarm recovery confirm")
	}
	return nil
}

func showNodes(w io.Writer, title string, nodes []string, advice string) {
	if len(nodes) > 0 {
		fmt.Fprintf(w, "%s: %s\n  %s\n", title, printable.Line(strings.Join(nodes, ", ")), advice)
	}
}

func showKept(w io.Writer, kept []recoverypb.Kept) {
	for _, k := range kept {
		fmt.Fprintln(w, printable.Line(fmt.Sprintf("  task %s of service %s, on %s", k.Task, k.Service, k.Node)))
	}
}

func showAccepted(w io.Writer, s recoverypb.Status) error {
	fmt.Fprintln(w, "The nodes follow the recovered cluster in a few seconds. Each manager puts its log aside.")
	fmt.Fprintln(w, "Nodes that it has removed stop their tasks and leave instead. Their volumes stay.")
	if len(s.Unreached) > 0 {
		return fmt.Errorf("these nodes did not hear it: %s: run \"skein swarm recovery take-over\" on the recovered cluster", printable.Line(strings.Join(s.Unreached, ", ")))
	}
	return nil
}

func showTakeOver(w io.Writer, _ recoverypb.Status) error {
	_, err := fmt.Fprintf(w, "Nodes follow this cluster when they have had no leader for %v.\n", recoverypb.FollowSoon)
	return err
}

func showConfirmed(w io.Writer, s recoverypb.Status) error {
	if len(s.Kept) == 0 {
		_, err := fmt.Fprintln(w, "No node has reported a container that it keeps.")
		return err
	}
	fmt.Fprintln(w, "The nodes stop and remove these containers in a few seconds. Named volumes stay.")
	showKept(w, s.Kept)
	return nil
}
