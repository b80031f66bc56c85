package volumes

import (
	"fmt"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file gives the data directory of a database to one server at a time.

// serverGrants has a document for each node on which a database server has started, by the node's id. The states of tasks would not do:
// a server runs long before it is reported as running.
const serverGrants store.Collection[nodeGrants] = "volume-servers"

type nodeGrants struct{ Grants []grant }

// grant says that a task was allowed to start a server. It lasts until that task has ended, and beyond that while its slot wants another
// there. Otherwise a server that waits would take the data of one that only restarts.
type grant struct {
	ServiceID          string
	Slot               uint64
	TaskID             string
	Product, Directory string
}

func grantTo(t *store.Task, s server) grant {
	return grant{ServiceID: t.ServiceID, Slot: t.Slot, TaskID: t.ID, Product: s.Product, Directory: s.database.directory}
}

func (g grant) isOfSlot(t *store.Task) bool { return g.ServiceID == t.ServiceID && g.Slot == t.Slot }

// obstacle is another server that has the directory of a task.
type obstacle struct {
	text string
	// isOtherSlot is false for the task's own predecessor.
	isOtherSlot bool
	// lasts says that the other server is meant to keep running.
	lasts bool
}

// awaitOtherServer returns why the task of a database must not start, or else records that it has its directory and returns "".
// It stops nothing. running are the tasks that the node sees on the same volumes.
func (c *Catalog) awaitOtherServer(t *store.Task, running []string) string {
	own, isServer := c.serverOf(t, t.NodeID)
	if !isServer {
		return ""
	}

	before := c.grantsOn(t.NodeID)
	grants := slices.DeleteFunc(slices.Clone(before), func(g grant) bool {
		return c.liveTask(g) == nil && c.wantedTask(g, t.NodeID) == nil
	})
	grants = append(grants, c.unrecordedServers(t, grants, running)...)

	// A slot that waits for another one gives up its own grant. Two slots that once ran together would otherwise wait for each other.
	blocker := c.obstacleTo(t, own, grants)
	if blocker == nil || blocker.isOtherSlot {
		grants = slices.DeleteFunc(grants, func(g grant) bool { return g.isOfSlot(t) && c.liveTask(g) == nil })
	}
	if blocker == nil && !hasGrant(grants, t) {
		grants = append(grants, grantTo(t, own))
	}

	if !slices.Equal(grants, before) {
		c.grants[t.NodeID] = grants
	}
	if blocker == nil {
		return ""
	}
	return blocker.text
}

func (c *Catalog) grantsOn(node string) []grant {
	if grants, changed := c.grants[node]; changed {
		return grants
	}
	return serverGrants.Get(c.tx, node).Value.Grants
}

func hasGrant(grants []grant, t *store.Task) bool {
	return slices.ContainsFunc(grants, func(g grant) bool { return g.TaskID == t.ID })
}

// unrecordedServers returns grants for the servers beside a task that a leader of an earlier release has let start.
func (c *Catalog) unrecordedServers(t *store.Task, recorded []grant, running []string) (grants []grant) {
	for _, other := range c.tx.TasksByNode(t.NodeID) {
		hasStarted := other.Started != 0 || slices.Contains(running, other.ID)
		if other.ID == t.ID || !other.Live() || !hasStarted || hasGrant(recorded, other) {
			continue
		}
		if s, isServer := c.serverOf(other, t.NodeID); isServer {
			grants = append(grants, grantTo(other, s))
		}
	}
	return grants
}

// liveTask returns the task of a grant while its process may run, and otherwise nil.
func (c *Catalog) liveTask(g grant) *store.Task {
	if t := c.tx.Task(g.TaskID); t != nil && t.Live() {
		return t
	}
	return nil
}

// wantedTask returns the task with which the slot of a grant is meant to go on in the same directory, or nil. One that has just crashed
// counts, since it is retired only together with the making of its successor. A job is meant to end.
func (c *Catalog) wantedTask(g grant, node string) *store.Task {
	if svc := c.tx.Service(g.ServiceID); svc == nil || svc.Job() {
		return nil
	}

	nodeOfSlot := ""
	if g.Slot == 0 {
		nodeOfSlot = node
	}
	for _, t := range c.tx.TasksBySlot(g.ServiceID, g.Slot, nodeOfSlot) {
		if t.Desired > api.TaskRunning {
			continue
		}
		if s, isServer := c.serverOf(t, node); isServer && s.database == (database{g.Product, node, g.Directory}) {
			return t
		}
	}
	return nil
}

// obstacleTo returns the grant that keeps a task from its directory, or nil. One that lasts comes before any other.
func (c *Catalog) obstacleTo(t *store.Task, own server, grants []grant) (found *obstacle) {
	if hasGrant(grants, t) {
		return nil
	}

	isRival := func(other *store.Task) bool {
		if other == nil {
			return false
		}
		s, isServer := c.serverOf(other, t.NodeID)
		wasRemoved := c.tx.Service(other.ServiceID) == nil // Its command is no longer known.
		return wasRemoved || isServer && areRivals(own, s)
	}

	for _, g := range grants {
		if own.database != (database{g.Product, t.NodeID, g.Directory}) {
			continue
		}

		if !g.isOfSlot(t) && isRival(c.wantedTask(g, t.NodeID)) {
			return &obstacle{text: c.describeLastingGrant(g, t, own), isOtherSlot: true, lasts: true}
		}
		if isRival(c.liveTask(g)) && (found == nil || !found.isOtherSlot) {
			text := fmt.Sprintf("task %s still runs %s on %s", g.TaskID, g.Product, c.describeFiles(own))
			found = &obstacle{text: text, isOtherSlot: !g.isOfSlot(t)}
		}
	}
	return found
}

func (c *Catalog) describeLastingGrant(g grant, t *store.Task, own server) string {
	name := c.tx.Service(g.ServiceID).Name
	holder := name
	fix := fmt.Sprintf(`give this service other storage, or hand the data over with "skein service scale %s=0"`, name)
	if g.ServiceID == t.ServiceID {
		holder = fmt.Sprintf("%s.%d", name, g.Slot)
		fix = fmt.Sprintf(`run "skein service scale %s=1"`, name)
	}
	return fmt.Sprintf("%s runs %s on %s, and a second server there would lose data: %s", holder, g.Product, c.describeFiles(own), fix)
}

// changesOfGrants stores the grants that have changed, and then also deletes those of removed nodes.
func (c *Catalog) changesOfGrants() (changes []*api.Change) {
	if len(c.grants) == 0 {
		return nil
	}

	for _, node := range slices.Sorted(maps.Keys(c.grants)) {
		version := c.tx.Document(serverGrants.ID(node)).GetMeta().GetVersion()
		changes = append(changes, serverGrants.Expect(node, version), serverGrants.Put(node, nodeGrants{c.grants[node]}))
	}
	for _, node := range serverGrants.Names(c.tx, "") {
		if c.tx.Node(node) == nil {
			changes = append(changes, serverGrants.Delete(node))
		}
	}
	return changes
}

// LockedOut says which database server keeps a task from starting, if that one is meant to keep running, and otherwise returns "".
// Nothing should wait for such a task.
func LockedOut(tx store.ReadTx, t *store.Task) string {
	isStarting := t.Live() && t.Desired == api.TaskRunning && t.State < api.TaskRunning
	if !isStarting || t.Status.Why().Code != reason.WaitsForVolume {
		return ""
	}

	c := Open(tx, nil)
	own, isServer := c.serverOf(t, t.NodeID)
	if !isServer {
		return ""
	}

	// A slot that still has a grant may yet win, if the other one claims first and gives up its own.
	grants := c.grantsOn(t.NodeID)
	if slices.ContainsFunc(grants, func(g grant) bool { return g.isOfSlot(t) }) {
		return ""
	}
	if blocker := c.obstacleTo(t, own, grants); blocker != nil && blocker.lasts {
		return blocker.text
	}
	return ""
}
