package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/backoff"
	"skein/runtime/shellquote"
)

// ExtendNodeUpdate has a drain or a change of labels first name the services that will lose their last replica.
// It gives a drain --yes, --wait and --force.
func ExtendNodeUpdate(c daemon.Client, cmd *cobra.Command) {
	update := cmd.RunE
	yes := cmd.Flags().BoolP("yes", "y", false, "Do not ask before a drain stops the last replica of a service")
	wait := cmd.Flags().Bool("wait", false, "With --availability drain: wait until the node's tasks have ended")
	force := cmd.Flags().Bool("force", false, "With --availability drain: stop the members of a set although another is missing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if availability, _ := cmd.Flags().GetString("availability"); availability != string(swarm.NodeAvailabilityDrain) {
			if *wait {
				return errors.New("--wait needs --availability drain")
			}
			if *force {
				return errors.New("--force needs --availability drain")
			}
			newRun(c, cmd).announceLabels(args[0], listFlag(cmd, "label-add"), listFlag(cmd, "label-rm"))
			return update(cmd, args)
		}
		docker, err := c.Docker(cmd)
		if err != nil {
			return err
		}
		r := newRun(c, cmd)
		r.options.Force = *force
		if *force {
			if err := cmd.Flags().Set("label-add", memberset.LabelForceDrain+"=on"); err != nil {
				return err
			}
		}
		var node swarm.Node
		if err := r.Get(cmd, "/nodes/"+url.PathEscape(args[0]), &node); err != nil {
			return err
		}
		if err := r.announceDrain(node.ID, !*yes && docker.In().IsTerminal()); err != nil {
			return err
		}
		if err := update(cmd, args); err != nil || !*wait {
			return err
		}
		return r.awaitDrain(node.ID)
	}
}

// announceDrain warns of the services that a drain takes down. A drain is an order: only the user's own answer holds it back.
func (r *run) announceDrain(nodeID string, ask bool) error {
	warnings, err := r.drainWarnings(nodeID)
	if err != nil {
		warnings = append(warnings, "warning: cannot tell which services the drain will stop: "+err.Error())
	}
	r.warn(warnings)
	if len(warnings) == 0 || !ask {
		return nil
	}
	yes, err := output.Confirm(r.cmd, "Drain the node anyway?")
	if yes || err != nil {
		return err
	}
	return errors.New("the node was not drained")
}

// drainWarnings names the members of sets that will stay, and each service that runs only on the node and would find no other.
func (r *run) drainWarnings(nodeID string) (warnings []string, _ error) {
	var plan project.Plan
	if err := r.read(http.MethodPost, "/skein/drains/"+nodeID+"/plan", nil, &plan); err != nil {
		return nil, err
	}
	if !r.options.Force {
		for _, held := range plan.Held {
			warnings = append(warnings, "warning: the drain will wait: "+held+"; --force stops it anyway")
		}
	}

	stopped, err := r.lastReplicaWarnings(plan, nodeID)
	return append(warnings, stopped...), err
}

// lastReplicaWarnings names each service of a node's plan that runs only on that node and would find no other.
func (r *run) lastReplicaWarnings(plan project.Plan, nodeID string) (warnings []string, _ error) {
	for _, change := range plan.Changes {
		if slices.ContainsFunc(change.Tasks, func(t project.TaskChange) bool { return t.To != "" }) {
			continue
		}
		tasks, err := r.liveTasks("service", change.Name)
		if err != nil {
			return warnings, err
		}
		if !runsOnlyOn(tasks, nodeID) {
			continue
		}
		warning := fmt.Sprintf("warning: service %s will lose its last replica", change.Name)
		if i := slices.IndexFunc(change.Tasks, func(t project.TaskChange) bool { return t.Unfit != "" }); i >= 0 {
			warning += ": " + change.Tasks[i].Unfit
		}
		warnings = append(warnings, warning)
	}
	return warnings, nil
}

func runsOnlyOn(tasks []swarm.Task, nodeID string) (found bool) {
	for _, t := range tasks {
		if t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning {
			continue
		}
		if t.NodeID != nodeID {
			return false
		}
		found = true
	}
	return found
}

// awaitDrain waits until the node has reported the end of all its tasks.
func (r *run) awaitDrain(nodeID string) error {
	for shown := 0; ; {
		tasks, err := r.liveTasks("node", nodeID)
		if err != nil {
			return err
		}
		var node swarm.Node
		if err := r.read(http.MethodGet, "/nodes/"+nodeID, nil, &node); err != nil {
			return err
		}
		name := printable.Line(node.Description.Hostname)
		switch {
		case node.Spec.Availability != swarm.NodeAvailabilityDrain:
			return fmt.Errorf("the drain of node %s was cancelled: its availability is now %q", name, node.Spec.Availability)
		case len(tasks) == 0:
			fmt.Fprintf(r.cmd.ErrOrStderr(), "Node %s is drained.\n", name)
			return nil
		case node.Status.State == swarm.NodeStateDown:
			return fmt.Errorf(`node %s is down, so its tasks may still run until it returns: see "skein node ps %s"`, name, shellquote.Word(name))
		case len(tasks) != shown:
			shown = len(tasks)
			fmt.Fprintf(r.cmd.ErrOrStderr(), "Tasks left on %s: %d\n", name, shown)
		}
		if err := backoff.Sleep(r.cmd.Context(), taskPoll); err != nil {
			return err
		}
	}
}
