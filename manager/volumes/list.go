package volumes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/go-units"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// List returns all volumes by name, also one that has no copy and that a task waits for.
func (c *Catalog) List() []volume.Volume {
	list, at := []volume.Volume{}, map[string]int{}
	of := func(name string) *volume.Volume {
		if _, known := at[name]; !known {
			at[name] = len(list)
			list = append(list, volume.Volume{Name: name, Kind: kindOf(name), Copies: []volume.Copy{}, Folder: c.IsFolder(name), Split: len(c.Split(name)) > 0})
		}
		return &list[at[name]]
	}
	for _, cp := range c.All() {
		v := of(cp.Name)
		v.Kind, v.Stack = cp.Kind, cmp.Or(v.Stack, c.StackOf(cp))
		v.Copies = append(v.Copies, volume.Copy{Node: cp.Hostname, NodeID: cp.Node, ID: cp.Stamp.ID, Generation: cp.Stamp.Generation, State: c.State(cp),
			Size: cp.Size, Empty: cp.Empty, Users: names(c.Users(cp)), Unwritten: c.IsUnwritten(cp), WrittenLate: cp.WrittenLate,
			Bound: c.IsBound(cp), MovesAlong: c.movesAlong(cp)})
		if newer := c.newerCopy(cp); newer != nil && newer.State == volume.Ready {
			v.NewerCopy = &volume.NewerCopy{Name: newer.Name, NodeID: newer.Node}
		}
	}
	for _, w := range c.Waiting() {
		v := of(w.Volume)
		v.Waiting, v.Waiters = cmp.Or(v.Waiting, w.String()), append(v.Waiters, w.Service.Name)
	}
	for i, v := range list {
		list[i].OutOfReach = !slices.ContainsFunc(c.Copies(v.Name), func(cp *Copy) bool { return c.Holder(cp) != nil })
		slices.SortFunc(v.Copies, func(a, b volume.Copy) int {
			return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.NodeID, b.NodeID))
		})
	}
	slices.SortFunc(list, func(a, b volume.Volume) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// IsBound reports whether a service runs nowhere without a copy.
func (c *Catalog) IsBound(cp *Copy) bool {
	return slices.ContainsFunc(c.Users(cp), func(svc *store.Service) bool { return c.holds(svc, cp) })
}

// Split returns the host names of the nodes on which services have different copies of a volume without having asked for that; nil if they do not.
func (c *Catalog) Split(name string) (nodes []string) {
	shared := c.Shared(name)
	if !slices.ContainsFunc(shared, func(cp *Copy) bool { return !c.IsUnwritten(cp) }) {
		return nil // They all have the same files.
	}
	written := false
	for _, cp := range shared {
		users := c.Users(cp)
		if len(users) == 0 || c.tx.Node(cp.Node) == nil {
			continue
		}
		nodes = append(nodes, cp.Hostname)
		for _, svc := range users {
			written = written || slices.ContainsFunc(NeedsIn(c.tx, svc, svc.Spec, 1), func(n Need) bool { return n.Name == name && n.Writes })
		}
	}
	if len(nodes) < 2 || !written {
		return nil
	}
	slices.Sort(nodes)
	return nodes
}

// Wait is a service of which a task does not run because of a volume.
type Wait struct {
	Service *store.Service
	Volume  string
	Why     string
	Stopped bool // Its stack is, so it will wait from its start on.
}

func (w Wait) String() string {
	if w.Stopped {
		return "service " + w.Service.Name + " cannot be started: " + w.Why
	}
	return "service " + w.Service.Name + " waits: " + w.Why
}

// Waiting returns one Wait for each service and volume.
func (c *Catalog) Waiting() (waits []Wait) {
	for _, svc := range c.tx.Services() {
		if len(c.needsOf(svc, svc.Spec, 1))+len(c.Unnamed(svc.Spec)) == 0 {
			continue
		}

		if stopstate.IsStopped(c.tx, svc) {
			waits = append(waits, c.waitsOfStopped(svc)...)
			continue
		}

		for _, t := range c.tx.TasksByService(svc.Id) {
			w := c.waitOf(svc, t)
			if w.Why != "" && !slices.ContainsFunc(waits, func(o Wait) bool { return o.Volume == w.Volume && o.Service == svc }) {
				waits = append(waits, w)
			}
		}
	}
	return waits
}

func (c *Catalog) waitOf(svc *store.Service, t *store.Task) (wait Wait) {
	if t.Desired > api.TaskRunning || t.State.Terminal() {
		return Wait{}
	}
	if t.NodeID == "" || t.Slot != 0 && t.State < api.TaskRunning {
		p := c.Place(t)
		if n := c.tx.Node(p.Node); n != nil && t.NodeID == "" && (!takesTasks(n) || !c.fits(svc.Revs[t.Revision], n)) {
			p.Wait = c.Why(c.On(p.Volume, p.Node))
		} else if n != nil && t.NodeID == "" {
			if _, err := FollowHomes(c.tx, t, p.Node); errors.Is(err, ErrTied) {
				p.Wait = err.Error()
			}
		}
		if p.Wait != "" && !p.Later {
			return Wait{Service: svc, Volume: p.Volume, Why: p.Wait}
		}
	}
	for _, n := range c.needsOf(svc, svc.Revs[t.Revision], t.Slot) {
		if r := c.renamingTo(svc, svc.Revs[t.Revision], n.Name); r != nil && r.Service != svc.Name {
			return Wait{Service: svc, Volume: n.Name, Why: r.whyOthersWait()}
		}
		cp := c.On(n.Name, t.NodeID)
		if cp != nil && cp.State == volume.Spare && t.State < api.TaskRunning {
			if why := c.whyNotOnSpare(svc, t.Slot, cp); why != "" {
				return Wait{Service: svc, Volume: n.Name, Why: why}
			}
		}
		if cp == nil || !cp.counts() {
			continue
		}
		switch state := c.State(cp); {
		case state == volume.Conflict, state == volume.Missing && t.State < api.TaskRunning, state == volume.Away && c.holds(svc, cp) && c.Stays(svc, t):
			if wait.Why == "" || cp.HasDatabaseOf(svc.Spec) {
				wait = Wait{Service: svc, Volume: n.Name, Why: c.Why(cp)}
			}
		}
	}
	return wait
}

// maxNamed bounds the volumes that one message names.
const maxNamed = 20

// Stranded names the data that would be out of reach without a node, with sizes and users; "" if there is none.
func (c *Catalog) Stranded(node string) string {
	list := slices.DeleteFunc(c.OfNode(node), func(cp *Copy) bool { return !c.isStranded(cp) })
	var parts []string
	for _, cp := range list[:min(len(list), maxNamed)] {
		var facts []string
		if cp.Size >= 0 {
			facts = append(facts, units.HumanSize(float64(cp.Size)))
		}
		if users := names(c.Users(cp)); len(users) > 0 {
			facts = append(facts, "used by "+strings.Join(users, ", "))
		}
		if facts == nil {
			parts = append(parts, cp.Name)
		} else {
			parts = append(parts, fmt.Sprintf("%s (%s)", cp.Name, strings.Join(facts, ", ")))
		}
	}
	if len(list) > maxNamed {
		parts = append(parts, fmt.Sprintf("and %d more", len(list)-maxNamed))
	}
	return strings.Join(parts, ", ")
}

// isStranded reports whether a copy may have data that is lost with its node. A missing one may be on a disk that is not mounted.
func (c *Catalog) isStranded(cp *Copy) bool {
	return cp.counts() && cp.State != volume.New && !c.IsUnwritten(cp)
}
