package doctor

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/runtime/reason"
)

// WhyCommand is "skein why".
func WhyCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "why STACK|SERVICE|TASK|NODE|HOST|URL", Short: "Show why something does not work, and how to fix it", Args: cobra.ExactArgs(1),
		Long: "Show the cause, the evidence and the command that fixes it. A task is an id or a name such as web.2.\n" +
			"Where names collide, write stack/NAME, service/NAME or node/NAME. The exit code is 1 when there is a problem.",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			services, _ := d.CompleteSpecs("/services")(cmd, args, typed)
			nodes, directive := daemon.Complete(d, "/nodes", func(n swarm.Node) string { return n.Description.Hostname })(cmd, args, typed)
			return append(services, nodes...), directive
		},
	}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var a checkup.Answer
		err := d.Get(cmd, endpoint.Why.Path+"?name="+url.QueryEscape(args[0]), &a)
		if reason.Is(err, reason.UnknownToken) {
			a, err = checkup.Answer{Kind: "cluster", State: "does not answer", Findings: []checkup.Finding{checkup.RefusedToken(err)}}, nil
		}
		if err == nil {
			err = refuseUnknownValues(o.Filters, a.Findings)
		}
		if err == nil {
			a.Findings, err = findingTable.Filter(o, a.Findings)
		}
		if err != nil {
			return err
		}
		w := cmd.OutOrStdout()
		if !o.IsTable() {
			return verdict(a.Findings, findingTable.Print(w, o, a.Findings))
		}
		state := printable.Line(strings.TrimSpace(a.Kind+" "+a.Name) + ": " + a.State)
		fmt.Fprintln(w, output.Wrap(state, output.Width(w)))
		for _, d := range a.Decisions {
			fmt.Fprintf(w, "  %s: %s\n", printable.Time(d.Time), printable.Line(d.Reason))
		}
		fmt.Fprintln(w)
		if err = printFindings(w, foldDownNodes(a)); isAllClear(a.Findings) && a.Kind != "node" {
			if len(a.Checked) > 0 {
				fmt.Fprintln(output.Wrapped(w), printable.Line(summarizeChecks(a)))
			}
			fmt.Fprintln(output.Wrapped(w), `If requests still fail, run "skein doctor" to check the nodes and the network between them.`)
		}
		return verdict(a.Findings, err)
	}
	return cmd
}

// summarizeChecks says in one line what was looked at. The answer about a stack has a whole list for each service.
func summarizeChecks(a checkup.Answer) string {
	if a.Kind == "stack" && len(a.Checked) > 1 {
		return fmt.Sprintf(`Checked %d services. "skein why SERVICE" lists the checks of one.`, len(a.Checked))
	}
	return "Checked " + strings.Join(a.Checked, "; ") + "."
}
