package volumes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// ExtendRemove gives Docker's volume rm --node. Without it nothing is deleted on another node than the one that is asked.
func ExtendRemove(c daemon.Client, cmd *cobra.Command) {
	local := cmd.RunE
	node := cmd.Flags().String("node", "", "Remove the copy on this node of the cluster; with --force, give up one that is missing, lost or out of reach")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *node == "" {
			return withHint(c, cmd, args, local(cmd, args), "--node NODE")
		}
		force, _ := cmd.Flags().GetBool("force")
		var errs []error
		for _, name := range args {
			if err := review(c, cmd, volume.PlanRequest{Action: volume.Remove, Name: name, Node: *node}, force); err != nil {
				return errors.Join(append(errs, err)...)
			}
			err := c.Ask(cmd, http.MethodPost, volume.Path+"/remove", volume.Request{Name: name, Node: *node, Force: force}, nil)
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			if err == nil && path.IsAbs(name) {
				fmt.Fprintf(cmd.ErrOrStderr(), "The cluster has forgotten %s. Its files stay on %s: Skein deletes no folder.\n", name, *node)
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}
}

// ExtendPrune has Docker's volume prune name the volumes before it asks.
func ExtendPrune(c daemon.Client, cmd *cobra.Command) {
	prune := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		docker, err := c.Docker(cmd)
		if err != nil {
			return err
		}
		filters := client.Filters{}
		maps.Copy(filters, cmd.Flags().Lookup("filter").Value.(*opts.FilterOpt).Value())
		all, _ := cmd.Flags().GetBool("all")
		would, err := docker.Client().VolumePrune(cmd.Context(), client.VolumePruneOptions{All: all, Filters: filters.Add(volume.FilterDryRun, "true")})
		if names := would.Report.VolumesDeleted; len(names) > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "This deletes %s in:\n  %s\n", printable.Bytes(int64(would.Report.SpaceReclaimed)), printable.Text(strings.Join(names, "\n  ")))
		} else if err == nil && all {
			fmt.Fprintln(cmd.ErrOrStderr(), `There is nothing to delete. Prune keeps spares and the volumes of services: delete those with "skein volume rm". No command deletes a project folder.`)
		}
		return prune(cmd, args)
	}
}

// ExtendNodeRemove has Docker's node rm --force name the data that it strands. Without --force the managers refuse, and name it.
func ExtendNodeRemove(c daemon.Client, cmd *cobra.Command) {
	remove := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if force, _ := cmd.Flags().GetBool("force"); !force {
			return remove(cmd, args)
		}
		for _, node := range args {
			all, _ := list(c, cmd, url.Values{"node": {node}}) // the removal reports what is wrong
			for _, v := range all {
				if cp := v.Copies[0]; !cp.Empty && cp.State != volume.New {
					fmt.Fprintln(cmd.ErrOrStderr(), "Out of reach without its node: volume", describe(v, cp))
				}
			}
		}
		return remove(cmd, args)
	}
}

// ExtendNodeUpdate has a drain name the data that stays behind, and the services that stop.
func ExtendNodeUpdate(c daemon.Client, cmd *cobra.Command) {
	update := cmd.RunE
	moves := cmd.Flags().Bool("move-volumes", false, "With --availability drain: first move the volumes that services use to other nodes, while their tasks run")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if availability, _ := cmd.Flags().GetString("availability"); availability != "drain" {
			if *moves {
				return errkind.Invalid("--move-volumes needs --availability drain")
			}
			return update(cmd, args)
		}
		if *moves {
			if err := moveAway(c, cmd, args[0]); err != nil {
				return fmt.Errorf("%w\nThe node is not drained. Without --move-volumes it can be, and tasks then wait for the data that is still there", err)
			}
		}
		var plan project.Plan
		if all, _ := list(c, cmd, url.Values{"node": {args[0]}}); len(all) > 0 { // the update reports what is wrong
			if err := c.Ask(cmd, http.MethodPost, "/skein/drains/"+url.PathEscape(all[0].Copies[0].NodeID)+"/plan", nil, &plan); err != nil {
				return fmt.Errorf("find out what the drain would stop: %w", err)
			}
		}
		PrintPlanned(cmd.ErrOrStderr(), plan.Volumes)
		return update(cmd, args)
	}
}

// moveAway moves the data that services would wait for on a drained node.
func moveAway(c daemon.Client, cmd *cobra.Command, node string) error {
	force, _ := cmd.Flags().GetBool("force")
	ask := func(_ context.Context, method, path string, body, into any) error {
		return c.Ask(cmd, method, path, body, into)
	}
	evacuation := Evacuation{Ask: ask, Node: node, Force: force, IgnoreMembers: force, Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr()}
	return evacuation.Run(cmd.Context())
}

// containersGone bounds the wait for nodes to remove the containers of tasks that have ended.
const containersGone = time.Minute

// findVolumes notes what becomes of each copy of the stack's volumes.
func (r *stackRemoval) findVolumes(measure bool) error {
	query := url.Values{"stack": {r.stack}, "external": {"1"}}
	if measure {
		query.Set("measure", "1")
	}
	all, err := list(r.Client, r.cmd, query)
	if err != nil {
		return err
	}

	for _, v := range all {
		if v.Kind == volume.Cluster && len(v.Copies) > 0 {
			// A cluster volume is listed once for each node that it is attached to, but is deleted once, and on no node.
			v.Copies = v.Copies[:1]
			v.Copies[0].NodeID = ""
		}
		for _, cp := range v.Copies {
			f := r.fateOf(v, cp)
			r.fates = append(r.fates, f)
			if f.deleted {
				r.volumesToDelete = append(r.volumesToDelete, volume.Request{Name: v.Name, Node: cp.NodeID})
			}
		}
	}

	if r.deletesData && len(all) > 0 {
		return r.findSparesLeft(all)
	}
	return nil
}

func (r *stackRemoval) fateOf(v volume.Volume, cp volume.Copy) fate {
	usedByOthers := slices.ContainsFunc(cp.Users, func(user string) bool {
		return !slices.ContainsFunc(r.services, func(own swarm.Service) bool { return own.Spec.Name == user })
	})
	if !usedByOthers {
		cp.Users = nil // The stack's own services are about to go, so naming them would mislead.
	}

	what := "volume " + describe(v, cp)
	switch {
	case !r.deletesData:
		return fate{what: what}
	case v.External:
		return fate{what: what + ": it is external"}
	case len(v.HeldBy) > 0 && !usedByOthers:
		return fate{what: what + printable.Line(": the last revision of stack "+strings.Join(v.HeldBy, " and of stack ")+" mounts it")}
	case v.Folder:
		return fate{what: what + ": Skein deletes no folder"}
	}
	// A bind is a path of the machine, which may hold anything.
	return fate{what: what, deleted: !usedByOthers && v.Kind != volume.Bind}
}

// findSparesLeft notes the spares of the stack's volumes that belong to no stack, and so outlive it.
func (r *stackRemoval) findSparesLeft(ofStack []volume.Volume) error {
	isOfStack := map[string]bool{}
	for _, v := range ofStack {
		isOfStack[v.Name] = true
	}
	all, err := list(r.Client, r.cmd, nil)
	for _, v := range all {
		original, _, isSpare := volume.ParseKeptName(v.Name)
		if !isSpare || !isOfStack[original] || isOfStack[v.Name] {
			continue
		}
		for _, cp := range v.Copies {
			advice := fmt.Sprintf(`delete it with "skein volume rm --node %s %s"`, shellquote.Word(cp.Node), shellquote.Word(v.Name))
			if v.Kind == volume.Bind {
				advice = "Skein deletes no folder"
			}
			r.fates = append(r.fates, fate{what: "volume " + describe(v, cp) + ": " + printable.Line(advice)})
		}
	}
	return err
}

// removeWhenFree deletes one copy of a volume, or a cluster volume if the request names no node. It never forces: a volume that is in
// use is refused, so it retries until the containers of the removed tasks are gone.
func removeWhenFree(c daemon.Client, cmd *cobra.Command, r volume.Request) error {
	for end := time.Now().Add(containersGone); ; {
		var err error
		if r.Node == "" {
			err = c.Ask(cmd, http.MethodDelete, endpoint.ListCSIVolumes.Path+"/"+url.PathEscape(r.Name), nil, nil)
		} else {
			err = c.Ask(cmd, http.MethodPost, volume.Path+"/remove", r, nil)
		}
		if !errdefs.IsConflict(err) || time.Now().After(end) {
			return err
		}
		if err := backoff.Sleep(cmd.Context(), 250*time.Millisecond); err != nil {
			return err
		}
	}
}
