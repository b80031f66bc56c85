package volumes

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
	"skein/runtime/shellquote"
)

// ExtendStackRemove has the managers carry out Docker's stack rm, says what becomes of the data, and adds --volumes.
func ExtendStackRemove(c daemon.Client, cmd *cobra.Command) {
	oneByOne := cmd.RunE
	withVolumes := cmd.Flags().BoolP("volumes", "v", false, "Delete the stack's volumes and rotated secrets too, except external ones")
	yes := cmd.Flags().BoolP("yes", "y", false, "Do not prompt")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range args {
			if strings.Trim(name, " \t\r\n\"'") == "" {
				return fmt.Errorf("invalid stack name: %q", name)
			}
		}
		if *withVolumes {
			// The tasks have to end before their volumes can go. Docker's command has this flag, so setting it cannot fail.
			_ = cmd.Flags().Set("detach", "false")
		}
		mayAsk := !*yes && output.CanAsk(cmd)

		// All stacks are looked at first. A volume that two of them share then stays, whatever their order.
		var removals []*stackRemoval
		for _, name := range args {
			removal := &stackRemoval{Client: c, cmd: cmd, stack: name, deletesData: *withVolumes, oneByOne: oneByOne}
			if err := removal.check(args); err != nil {
				return err
			}
			if err := removal.findData(mayAsk); err != nil {
				return err
			}
			removals = append(removals, removal)
		}

		if mayAsk && slices.ContainsFunc(removals, (*stackRemoval).removesSomething) {
			if err := confirmRemoval(c, cmd, removals); err != nil {
				return err
			}
		} else {
			for _, removal := range removals {
				removal.announce()
			}
		}

		var errs []error
		for _, removal := range removals {
			errs = append(errs, removal.removeObjects())
		}
		// No data is deleted unless every stack is gone.
		if err := errors.Join(errs...); err != nil {
			return err
		}
		for _, removal := range removals {
			for _, r := range removal.volumesToDelete {
				errs = append(errs, removeWhenFree(c, cmd, r))
			}
			removal.announceVariables()
			removal.announceWayBack()
		}
		return errors.Join(errs...)
	}
}

type stackRemoval struct {
	daemon.Client
	cmd         *cobra.Command
	stack       string
	deletesData bool
	// oneByOne is Docker's stack rm, for a daemon that is too old to have the route.
	oneByOne func(*cobra.Command, []string) error

	state           project.Stack
	services        []swarm.Service
	fates           []fate
	volumesToDelete []volume.Request

	canRollBack bool
}

func (r *stackRemoval) path() string { return "/skein/stacks/" + url.PathEscape(r.stack) }

// query tells the managers whether the data goes too.
func (r *stackRemoval) query() url.Values {
	if r.deletesData {
		return url.Values{project.PurgeQuery: {"1"}}
	}
	return url.Values{}
}

// listOwn reads the objects at a path that have the stack's label.
func (r *stackRemoval) listOwn(path string, into any) error {
	filters, _ := json.Marshal(map[string]map[string]bool{"label": {api.StackLabel + "=" + r.stack: true}}) // It has only texts and flags.
	return r.Get(r.cmd, path+"?filters="+url.QueryEscape(string(filters)), into)
}

// check refuses a locked stack before a volume is announced as deleted.
// It also reads what the removal means for the services outside all stacks of the command.
func (r *stackRemoval) check(stacks []string) error {
	query := r.query()
	query[project.RemovingQuery] = stacks
	err := r.Get(r.cmd, r.path()+"?"+query.Encode(), &r.state)
	// A refusal would name the role for reading. That of the removal names the right one.
	if err != nil && !errdefs.IsPermissionDenied(err) && !r.DaemonIsTooOld() {
		return err
	}
	if r.state.Lock != nil {
		return errors.New(r.state.Lock.AgainstRemoval(r.stack))
	}
	return nil
}

// findData works out what becomes of the stack's volumes and rotated secrets.
func (r *stackRemoval) findData(mayAsk bool) error {
	if err := r.listOwn("/services", &r.services); err != nil {
		return err
	}

	// Measuring takes time, which is well spent before a decision or a deletion.
	err := r.findVolumes(mayAsk || r.deletesData)
	r.fates = append(r.fates, r.secretFates()...)
	if !r.deletesData {
		return nil // The volumes stay, whether or not they could be listed.
	}
	return err
}

func (r *stackRemoval) announceWayBack() {
	if r.canRollBack {
		advice := fmt.Sprintf(`To bring %s back, run "skein stack rollback %s".`, r.stack, shellquote.Word(r.stack))
		fmt.Fprintln(output.Wrapped(r.cmd.ErrOrStderr()), printable.Line(advice))
	}
}

// removeObjects prints the lines of Docker's stack rm.
func (r *stackRemoval) removeObjects() error {
	var outcome endpoint.StackRemoval
	path := strings.TrimSuffix(r.path()+"?"+r.query().Encode(), "?")
	err := r.Ask(r.cmd, http.MethodDelete, path, nil, &outcome)
	if errdefs.IsNotFound(err) && r.DaemonIsTooOld() {
		return r.oneByOne(r.cmd, []string{r.stack})
	}
	if err != nil {
		return err
	}
	r.canRollBack = outcome.CanRollBack && len(outcome.Removed) > 0

	err = r.removeLocalNetworks(&outcome)
	for _, o := range outcome.Removed {
		fmt.Fprintln(r.cmd.OutOrStdout(), printable.Line("Removing "+o.Kind+" "+o.Name))
	}
	for _, o := range outcome.Left {
		fmt.Fprintln(r.cmd.ErrOrStderr(), printable.Line("Failed to remove "+o.Kind+" "+o.Name+": "+o.Problem))
	}
	switch detach, _ := r.cmd.Flags().GetBool("detach"); {
	case err != nil:
		return err
	case len(outcome.Left) > 0:
		return errors.New("failed to remove some resources from stack: " + r.stack)
	case len(outcome.Removed) == 0 && len(r.volumesToDelete) == 0:
		fmt.Fprintln(r.cmd.ErrOrStderr(), "Nothing found in stack:", r.stack)
	case !detach:
		return r.awaitTasks(outcome.Removed)
	}
	return nil
}

// removeLocalNetworks takes the stack's networks that only the asked node has, as Docker does. The managers do not know them.
func (r *stackRemoval) removeLocalNetworks(outcome *endpoint.StackRemoval) error {
	var networks []network.Summary
	if err := r.listOwn("/networks", &networks); err != nil {
		return err
	}
	for _, n := range networks {
		if n.Scope == "swarm" {
			continue
		}
		o := endpoint.StackObject{Kind: "network", Name: n.Name, ID: n.ID}
		if err := r.Ask(r.cmd, http.MethodDelete, "/networks/"+n.ID, nil, nil); err != nil {
			o.Problem = err.Error()
			outcome.Left = append(outcome.Left, o)
		} else {
			outcome.Removed = append(outcome.Removed, o)
		}
	}
	return nil
}

// awaitTasks returns when the tasks of the removed services have ended. It does not wait for nodes that are down.
func (r *stackRemoval) awaitTasks(removed []endpoint.StackObject) error {
	const poll = 250 * time.Millisecond // Docker's API has no events of tasks.
	for {
		var tasks []swarm.Task
		var nodes []swarm.Node
		beingRemoved := "/tasks?filters=" + url.QueryEscape(`{"desired-state":{"remove":true}}`)
		if err := errors.Join(r.Get(r.cmd, beingRemoved, &tasks), r.Get(r.cmd, "/nodes", &nodes)); err != nil {
			return fmt.Errorf("failed to wait on tasks of stack: %s: %w", r.stack, err)
		}
		stillRuns := func(t swarm.Task) bool {
			own := slices.ContainsFunc(removed, func(o endpoint.StackObject) bool { return o.ID == t.ServiceID })
			nodeIsUp := slices.ContainsFunc(nodes, func(n swarm.Node) bool { return n.ID == t.NodeID && n.Status.State == swarm.NodeStateReady })
			return own && nodeIsUp && (t.Status.State == swarm.TaskStateRunning || t.Status.State == swarm.TaskStateStarting)
		}
		if !slices.ContainsFunc(tasks, stillRuns) {
			return nil
		}
		if err := backoff.Sleep(r.cmd.Context(), poll); err != nil {
			return err
		}
	}
}
