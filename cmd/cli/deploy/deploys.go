package deploy

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"

	"github.com/containerd/errdefs"
	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

var deployTable = output.Table[project.Deploy]{
	Header: []string{"ID", "STACK", "STATE", "STARTED", "TOOK", "AUTHOR", "SOURCE", "COMMENT"},
	Row:    func(d project.Deploy) []string { return append([]string{d.ID, d.Stack}, cells(d)...) },
	// The column shows the person where one is known, and scripts also filter by the node.
	Aliases: func(d project.Deploy) map[string]string { return map[string]string{"AUTHOR": d.Author} },
}

// cells are the columns that the list of deploys and a stack's history share.
func cells(d project.Deploy) []string {
	took, comment := "", d.Message
	if d.Ended.After(d.Started) { // An update by hand has no time of its end, and gives that of its start.
		took = printable.Duration(d.Ended.Sub(d.Started))
	}
	if d.Cause != nil {
		if comment != "" {
			comment += ": "
		}
		comment += d.Cause.Message
	}
	comment = runewidth.Truncate(comment, 100, "…")
	return []string{string(d.State), printable.Time(d.Started), took, cmp.Or(d.ClaimedBy, d.Author), d.Source, comment}
}

func completeStacks(c daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(c, deploysPath, func(d project.Deploy) string { return d.Stack })
}

// history returns a stack's deploys, the newest first. There is at least one.
func (r *run) history(stack string, withVariables bool) (list []project.Deploy, err error) {
	path := deploysPath + "?stack=" + url.QueryEscape(stack)
	if withVariables {
		path += "&variables"
	}
	if err = r.Get(r.cmd, path, &list); err == nil && (len(list) == 0 || stack == "") {
		err = fmt.Errorf("there is no deploy of %q: \"skein deploy ls\" lists them", stack)
	}
	return list, err
}

// find returns the deploy with an id, or the running or newest one of a stack.
func (r *run) find(ref string) (d project.Deploy, err error) {
	if _, revision := project.ParseID(ref); revision > 0 {
		if err := r.Get(r.cmd, deployPath(ref), &d); !errdefs.IsNotFound(err) {
			return d, err
		}
	}
	list, err := r.history(ref, false)
	if err == nil {
		err = r.Get(r.cmd, deployPath(runningOrNewest(list).ID), &d)
	}
	return d, err
}

// runningOrNewest passes over the updates by hand that were made during a deploy, which a history lists above it.
func runningOrNewest(history []project.Deploy) project.Deploy {
	for _, d := range history {
		if d.Source != project.FromUpdate && !d.State.Done() {
			return d
		}
	}
	return history[0]
}

func inspectCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "inspect [OPTIONS] DEPLOY|STACK...", Short: "Show deploys in full", Args: cobra.MinimumNArgs(1), ValidArgsFunction: completeStacks(c)}
	o := output.InspectFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		list := make([]project.Deploy, len(args))
		for i, ref := range args {
			if list[i], err = newRun(c, cmd).find(ref); err != nil {
				return err
			}
		}
		return deployTable.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

func attachCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "attach [OPTIONS] DEPLOY|STACK", Short: "Watch a deploy, and wait for its result", Args: cobra.ExactArgs(1), ValidArgsFunction: completeStacks(c),
		Long: "Watch a deploy, or the running or newest one of a stack, whoever started it." + exitCodes,
	}
	r := newRun(c, cmd).withWatchFlags()
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		d, err := r.find(args[0])
		if err != nil {
			return err
		}
		return r.attach(d)
	}
	return cmd
}

func cancelCommand(c daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "cancel DEPLOY|STACK", Short: "Cancel a deploy in progress, as if it had failed", Args: cobra.ExactArgs(1), ValidArgsFunction: completeStacks(c),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := newRun(c, cmd).find(args[0])
			if err == nil {
				err = c.Ask(cmd, http.MethodPost, deployPath(d.ID)+"/cancel", nil, nil)
			}
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), printable.Line(d.ID))
			}
			return err
		},
	}
}
