package volumes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// archivePath is the route that reads or writes the files of a volume.
func archivePath(name, verb string, query url.Values) string {
	if path.IsAbs(name) { // Routes are matched after one decoding, and an id has no slashes.
		name = url.PathEscape(name)
	}
	return "/skein/volumes/" + url.PathEscape(name) + "/" + verb + "?" + query.Encode()
}

// membership returns the place of the daemon in its cluster.
func membership(c daemon.Client, cmd *cobra.Command) (swarm.Info, error) {
	var info system.Info
	err := c.Get(cmd, "/info", &info)
	return info.Swarm, err
}

// sourceQuery returns the query that has a manager read a volume on its node: the one that is named, else the one whose copy services use, else
// the one that has it. It is empty for the node that is asked.
func sourceQuery(c daemon.Client, cmd *cobra.Command, name, node string) (url.Values, error) {
	if node == "" {
		if own, err := membership(c, cmd); err != nil || !own.ControlAvailable {
			return url.Values{}, err
		}
	}
	v, err := find(c, cmd, name, false)
	if err != nil && node == "" { // a backup is needed most when there is no leader
		return url.Values{}, nil
	} else if err != nil {
		return nil, err
	}
	copies := slices.DeleteFunc(slices.Clone(v.Copies), func(cp volume.Copy) bool { return node != "" && cp.Node != node && cp.NodeID != node })
	if len(copies) == 0 && node != "" {
		return nil, fmt.Errorf("volume %s is not on node %s, but on %s", name, node, hosts(v.Copies))
	}
	copies = prefer(copies, func(cp volume.Copy) bool { return cp.State != volume.Spare && cp.State != volume.Lost })
	copies = prefer(copies, func(cp volume.Copy) bool { return len(cp.Users) > 0 })
	copies = prefer(copies, func(cp volume.Copy) bool { return !cp.Empty })
	if len(copies) > 1 {
		own, err := membership(c, cmd)
		if err != nil {
			return nil, err
		}
		copies = prefer(copies, func(cp volume.Copy) bool { return cp.NodeID == own.NodeID })
	}
	switch {
	case len(copies) == 0:
		return url.Values{}, nil
	case len(copies) > 1:
		return nil, fmt.Errorf("volume %s is on the nodes %s: name one with --node", name, hosts(copies))
	case v.Kind == volume.Bind && !isProjectFolder(v):
		return nil, fmt.Errorf("%s is a path of node %s, not a volume: copy it there, or if it is a project folder, deploy its stack again", name, copies[0].Node)
	case node == "" && !slices.Contains([]volume.State{volume.Ready, volume.Spare}, copies[0].State):
		return nil, fmt.Errorf("volume %s on node %s is %s: see \"skein volume ls --cluster\", and name a copy with --node", name, copies[0].Node, copies[0].State)
	}
	return url.Values{"node": {copies[0].NodeID}}, nil
}

// prefer keeps the copies with a property, if there are any.
func prefer(copies []volume.Copy, has func(volume.Copy) bool) []volume.Copy {
	if some := slices.DeleteFunc(slices.Clone(copies), func(cp volume.Copy) bool { return !has(cp) }); len(some) > 0 {
		return some
	}
	return copies
}

// restorer has the flags of a restore.
type restorer struct {
	daemon.Client
	request volume.Request
	await   AwaitService
}

// restoreFlags gives a command the flags that say where a volume is restored.
func restoreFlags(c daemon.Client, cmd *cobra.Command) *restorer {
	r := &restorer{Client: c}
	cmd.Flags().StringVar(&r.request.Node, "node", "", "Node to restore on (default: one that the waiting services may run on, or else the node you are connected to)")
	cmd.Flags().StringVar(&r.request.From, "from", "", fromUsage)
	cmd.Flags().BoolVar(&r.request.Force, "replace", false, "Replace a healthy volume; its data is kept as a spare, and its tasks restart")
	return r
}

// Restore makes a volume of an archive. If it takes the place of one that services need, their tasks start on it.
func (r *restorer) Restore(cmd *cobra.Command, name string, archive io.Reader) error {
	r.request.Name = name
	to, query, err := r.target(cmd)
	if err != nil {
		return err
	}
	answer, err := r.Request(cmd, http.MethodPost, archivePath(cmp.Or(to.Spare, name), "restore", query), nil, archive)
	if err != nil {
		return err
	}
	defer answer.Close()
	var done struct{ Aside string }
	if json.NewDecoder(answer).Decode(&done) == nil { // else nothing was in the way
		fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), printable.Line("The former data is kept as volume "+done.Aside+"."))
	}
	var out volume.Outcome
	if to.Replaces {
		r.request.Node = to.NodeID
		r.request.Spare = to.Spare
		if err := r.Ask(cmd, http.MethodPost, volume.Path+"/adopt", r.request, &out); err != nil {
			return fmt.Errorf("the archive is restored on %s as %s, but its services may not use it yet: %w", to.Node, cmp.Or(to.Spare, name), err)
		}
	}
	if out.Replaces || len(out.Users) > 0 { // not if the former copy has come back meanwhile
		fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), outcome(name, "is restored", out))
	} else if to.NodeID != "" {
		r.noteUnused(cmd, to)
	}
	if _, err := fmt.Fprintln(cmd.OutOrStdout(), name); err != nil {
		return err
	}

	if to.Replaces {
		return r.await.forUsers(r.Client, cmd, append(out.Together, name), out.Users)
	}
	return nil
}

// noteUnused keeps a person from taking a second copy for a service's restored data.
func (r *restorer) noteUnused(cmd *cobra.Command, to volume.Outcome) {
	v, _ := find(r.Client, cmd, r.request.Name, false) // the restore has succeeded all the same
	i := slices.IndexFunc(v.Copies, func(cp volume.Copy) bool { return cp.NodeID != to.NodeID && len(cp.Users) > 0 })
	if i < 0 {
		return
	}
	used, restored := v.Copies[i], volume.Copy{Node: to.Node, NodeID: to.NodeID}
	both := []volume.Copy{used, restored}
	argument := restored.Node
	if used.Node == restored.Node {
		argument = restored.NodeID
	}
	note := fmt.Sprintf("This is a second copy, on %s. Service %s keeps using the one on %s. To switch to the restored copy: skein volume adopt %s %s",
		nodeName(restored, both), used.Users[0], nodeName(used, both), shellquote.Word(v.Name), shellquote.Word(argument))
	fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), printable.Line(note))
}

// target asks a manager where the volume goes. Any other node restores it where it is.
func (r *restorer) target(cmd *cobra.Command) (to volume.Outcome, query url.Values, _ error) {
	query = url.Values{}
	if r.request.Force {
		query.Set("replace", "1")
	}
	own, err := membership(r.Client, cmd)
	asksCluster := cmp.Or(r.request.Node, r.request.From) != "" || r.request.Force && own.NodeID != ""
	asksCluster = asksCluster || path.IsAbs(r.request.Name) // Only the managers know which paths are project folders.
	if err != nil || !own.ControlAvailable && !asksCluster {
		return to, query, err
	}
	r.request.Near = own.NodeID
	err = r.Ask(cmd, http.MethodPost, volume.Path+"/place", r.request, &to)
	if err != nil && !asksCluster && errdefs.IsUnavailable(err) {
		return to, query, nil // no leader: a service that misses the volume names the command that is left
	}
	if err != nil {
		return to, nil, err
	}
	query.Set("node", to.NodeID)
	if to.Spare != "" {
		query.Del("replace")
	}
	if !to.Replaces || to.Spare != "" {
		return to, query, nil
	}
	if v, err := find(r.Client, cmd, r.request.Name, false); err == nil {
		query.Set("stack", v.Stack)
	}
	return to, query, nil
}
