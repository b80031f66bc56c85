// Package volumes has the verbs for the volumes of all nodes, and has Docker's verbs name the data that they strand or delete.
package volumes

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

func list(c daemon.Client, cmd *cobra.Command, query url.Values) (all []volume.Volume, err error) {
	err = c.Get(cmd, volume.Path+"?"+query.Encode(), &all)
	return all, err
}

// find returns one volume of the cluster.
func find(c daemon.Client, cmd *cobra.Command, name string, measure bool) (volume.Volume, error) {
	query := url.Values{"name": {name}}
	if measure {
		query.Set("measure", "1")
	}
	all, err := list(c, cmd, query)
	if err != nil {
		return volume.Volume{}, err
	}
	if len(all) == 0 {
		return volume.Volume{}, errkind.NotFound("no node of the cluster has a volume %s: see \"skein volume ls --cluster\"", name)
	}
	return all[0], nil
}

// row is a copy with its volume.
type row struct {
	Name  string
	Kind  volume.Kind
	Stack string
	volume.Copy
	Time time.Time `json:",omitzero"` // of a standby copy
}

func size(bytes int64) string {
	if bytes < 0 {
		return ""
	}
	return printable.Bytes(bytes)
}

// ExtendList has --cluster of Docker's volume ls list the volumes of all nodes.
func ExtendList(c daemon.Client, cmd *cobra.Command) {
	local, flag := cmd.RunE, cmd.Flags().Lookup("cluster")
	flag.Usage, flag.Annotations = "List the volumes of all nodes; --filter then takes the columns", nil
	table := output.Table[row]{
		Header: []string{"NAME", "NODE", "SIZE", "STATE", "USERS", "STACK"},
		Row: func(r row) []string {
			state := string(r.State)
			if r.State == volume.StandingBy {
				state += fmt.Sprintf(", %v old", max(0, time.Since(r.Time)).Round(time.Second))
			}
			return []string{r.Name, r.Node, size(r.Size), state, strings.Join(r.Users, ", "), r.Stack}
		},
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cluster, _ := cmd.Flags().GetBool("cluster"); !cluster {
			return local(cmd, args)
		}
		o := daemon.ListOptions(cmd)
		query := url.Values{}
		if !o.Quiet {
			query.Set("measure", "1")
		}
		all, err := list(c, cmd, query)
		if err != nil {
			return err
		}
		rows := []row{}
		for _, v := range all {
			for _, cp := range v.Copies {
				rows = append(rows, row{v.Name, v.Kind, v.Stack, cp, time.Time{}})
			}
			if s := v.Standby; s != nil && s.Node != "" {
				rows = append(rows, row{v.Name, v.Kind, v.Stack, volume.Copy{Node: s.Node, NodeID: s.NodeID, State: volume.StandingBy, Size: -1}, s.Time})
			}
		}
		if err := table.Print(cmd.OutOrStdout(), o, rows); err != nil || !o.IsTable() {
			return err
		}
		for _, v := range all {
			warn(cmd.ErrOrStderr(), v)
		}
		return nil
	}
}

func warn(w io.Writer, v volume.Volume) {
	problems := []string{v.Problem}
	if v.Waiting != "" { // which has the problem too
		fmt.Fprintln(w, "WARNING:", printable.Line(v.Waiting))
		problems = nil
	}
	if v.Standby != nil {
		problems = append(problems, v.Standby.Problem, v.Standby.NoQuorum, v.Standby.PendingSpare, v.Standby.FailedOver)
		problems = append(problems, v.Standby.FailedOverBefore...)
	}
	for _, cp := range v.Copies {
		if cp.WrittenLate {
			problems = append(problems, fmt.Sprintf(`its spare on node %s has writes that were reported after its task had moved on: see "skein doctor"`, cp.Node))
		}
	}
	for _, text := range problems {
		if text != "" {
			fmt.Fprintln(w, "WARNING:", printable.Line("volume "+v.Name+": "+text))
		}
	}
}

// ExtendInspect gives Docker's volume inspect --cluster.
func ExtendInspect(c daemon.Client, cmd *cobra.Command) {
	local := cmd.RunE
	cluster := cmd.Flags().Bool("cluster", false, "Show what the cluster knows: the copies on all nodes, with identity, size, state and users")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*cluster {
			return withHint(c, cmd, args, local(cmd, args), "--cluster")
		}
		var found []volume.Volume
		for _, name := range args {
			v, err := find(c, cmd, name, true)
			if err != nil {
				return err
			}
			found = append(found, v)
		}
		format, _ := cmd.Flags().GetString("format")
		table := output.Table[volume.Volume]{Header: []string{"NAME"}, Row: func(v volume.Volume) []string { return []string{v.Name} }}
		return table.Print(cmd.OutOrStdout(), output.InspectOptions(format), found)
	}
}

// withHint adds to the error of a verb of this node where the volumes are that it does not have.
func withHint(c daemon.Client, cmd *cobra.Command, names []string, failed error, flag string) error {
	if failed == nil {
		return nil
	}
	for _, name := range names {
		if !errdefs.IsNotFound(c.Get(cmd, "/volumes/"+url.PathEscape(name), nil)) {
			continue
		}
		if v, err := find(c, cmd, name, false); err == nil && len(v.Copies) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), printable.Line(fmt.Sprintf("Volume %s is on %s: add %s.", name, hosts(v.Copies), flag)))
		}
	}
	return failed
}

func hosts(copies []volume.Copy) string {
	var names []string
	for _, cp := range copies {
		names = append(names, nodeName(cp, copies))
	}
	return strings.Join(names, ", ")
}

// nodeName names the node of a copy, with its id if the node of another copy has the same host name.
func nodeName(cp volume.Copy, all []volume.Copy) string {
	if slices.ContainsFunc(all, func(other volume.Copy) bool { return other.Node == cp.Node && other.NodeID != cp.NodeID }) {
		return fmt.Sprintf("%s (id %s)", cp.Node, cp.NodeID)
	}
	return cp.Node
}

// describe names a copy for a person who is about to strand or delete it.
func describe(v volume.Volume, cp volume.Copy) string {
	facts := []string{size(cp.Size)}
	if cp.State != volume.Ready {
		facts = append(facts, string(cp.State))
	}
	if len(cp.Users) > 0 {
		facts = append(facts, "used by "+strings.Join(cp.Users, ", "))
	}
	text := fmt.Sprintf("%s on %s", v.Name, cp.Node)
	if v.Kind == volume.Cluster {
		text = v.Name + " of the driver " + v.Driver
	}
	if facts = slices.DeleteFunc(facts, func(s string) bool { return s == "" }); len(facts) > 0 {
		text += " (" + strings.Join(facts, ", ") + ")"
	}
	return printable.Line(text)
}

// PrintPlanned prints the volumes of a plan.
func PrintPlanned(w io.Writer, planned []volume.Planned) {
	signs := map[volume.Effect]string{volume.CreatedEmpty: "+", volume.Kept: "=", volume.Bound: "="}
	var notes, unsaved []string
	advised := map[string]bool{}
	// Notes that differ often end in the same advice.
	shorten := func(note string) string {
		fact, advice, _ := strings.Cut(note, ". ")
		if advised[advice] {
			return fact
		}
		advised[advice] = true
		return note
	}
	volumesByNote := map[string][]string{}
	for _, v := range planned {
		volumesByNote[v.Note] = append(volumesByNote[v.Note], v.Name)
	}
	for _, v := range planned {
		line := fmt.Sprintf("%s volume %s: %s", cmp.Or(signs[v.Effect], "!"), v.Name, v.Effect)
		if len(v.Nodes) > 0 {
			line += " on " + strings.Join(v.Nodes, ", ")
		}
		fmt.Fprintln(w, printable.Line(line))
		if v.NoBackup && !slices.Contains(unsaved, v.Name) {
			unsaved = append(unsaved, v.Name)
		}
		switch sharers := volumesByNote[v.Note]; {
		case v.Note == "" || v.NoBackup && v.Note == volume.NoteNoBackup:
		case len(sharers) == 1:
			fmt.Fprintln(w, "    "+printable.Line(shorten(v.Note)))
		case v.Name == sharers[0]:
			notes = append(notes, someOf(sharers)+": "+shorten(v.Note))
		}
	}
	if len(unsaved) == len(planned) && len(unsaved) > 1 {
		notes = append(notes, "no backup: all of these volumes")
	} else if len(unsaved) > 0 {
		notes = append(notes, "no backup: "+strings.Join(unsaved, ", "))
	}
	for _, note := range notes {
		fmt.Fprintln(w, "  "+printable.Line(note))
	}
}

// someOf names the first few of a list.
func someOf(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most-1], ", "), len(names)-most+1)
}
