// Package volumes knows where the cluster's data is, and decides on which data a task may start. See DESIGN.md.
//
// It is pure: a Catalog reads one view of the store and gathers changes. Placement, the orchestrator, plans and package volumeserver use it.
package volumes

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

const (
	// copies has a document for each volume on each node, so that a volume on a thousand nodes costs no more for each.
	copies store.Collection[Copy] = "volumes"
	// lastReports has a document for each node that has reported its volumes, by the node's id.
	lastReports store.Collection[lastReport] = "volume-nodes"
)

// lastReport says in which generation of the cluster a node last reported. A restored state does not know a node's disk until the node
// has reported again.
type lastReport struct {
	Generation uint64
	// Untracked names the node's volumes with a driver or a device, if ListsUntracked is set. They are no copies, and hold no task.
	Untracked      []string `json:",omitempty"`
	ListsUntracked bool     `json:",omitempty"`
}

// Stamp is the identity that is stored with the data.
type Stamp struct {
	ID         string
	Generation uint64
}

// Copy is the record of a volume on one node.
type Copy struct {
	Name     string
	Kind     volume.Kind
	Stack    string `json:",omitempty"`
	Node     string
	Hostname string // which outlives the node's record
	State    volume.State
	Stamp    Stamp
	// Origin is the generation in which a person last let the volume start empty; 0: nobody has. See Identity.
	Origin uint64 `json:",omitempty"`
	// Inherited is set if the data came from a backup. See Identity.
	Inherited Inherited `json:",omitzero"`
	// InnerIdentities are those of the folders inside a folder that was put aside, by their former paths.
	InnerIdentities map[string]string `json:",omitempty"`
	// Moved says which earlier generations the copy continues, after a move or a failover. See ContinuesFrom.
	Moved Moved `json:",omitzero"`
	// Before is the stamp that the data has until its node has stored the new one.
	Before *Stamp `json:",omitempty"`
	// Unchecked: whatever the node has of this name is the copy. So it is after a move, and for a record that was made of a home.
	Unchecked bool `json:",omitempty"`
	// Other: the copy is missing, and the node has other data of its name.
	Other bool `json:",omitempty"`
	Empty bool `json:",omitempty"`
	Size  int64
	// SingleFile marks a bind that is a file, and no folder.
	SingleFile bool `json:",omitempty"`
	// EmptyFolder marks a bind that was an empty folder at its node's last report, whether or not tasks have had it.
	EmptyFolder bool `json:",omitempty"`
	// Unwritten is what its node last reported: see IsUnwritten. Once Written is set, no report sets Unwritten again.
	Unwritten bool `json:",omitempty"`
	Written   bool `json:",omitempty"`
	// WrittenLate marks a spare that a task left as unwritten, and whose node then reported a write.
	WrittenLate bool `json:",omitempty"`
	// WasAhead marks a former standby copy that its node has kept because the volume had gone back in time.
	WasAhead bool `json:",omitempty"`
	// HeldSingle marks an anonymous volume that has held the only replica of its service. It holds that slot after a scale-up too.
	HeldSingle bool `json:",omitempty"`
	// Target and LastUse are those of an anonymous volume, if they are known: where tasks mount it, and which did last.
	Target  string `json:",omitempty"`
	LastUse Use    `json:",omitzero"`
	// PresumedSince is set while only its stamp makes a copy the newest: a recovered state has learned of it, and no task has started on it.
	// It is the oldest generation that can dispute that.
	PresumedSince uint64 `json:",omitempty"`
	// Newer is where a recovered state has found a later generation of this data under another name. See newerCopy.
	Newer Location `json:",omitzero"`
	// Restore is set for a copy that a person has made of an archive.
	Restore RestoreState `json:",omitempty"`
	// Unstarted is set from when a person puts this data in the place of other data until a task starts on it.
	Unstarted bool `json:",omitempty"`
	// Init follows the first start of a database on it, and stays as a mark if that has failed.
	Init Init `json:",omitzero"`
	// Standby is the node that has a standby copy, and so may have taken the volume over since the backup that a state is from.
	Standby string `json:",omitempty"`
	// Leaving is the host name of the node to which it is being moved. No task starts on it.
	Leaving string `json:",omitempty"`
	// Switch is set until the node has put a spare in this copy's place.
	Switch *Switch `json:",omitempty"`
	// SpareFor is the volume whose Switch or Newer has last named this copy. Only that volume's record says whether it still does.
	SpareFor string `json:",omitempty"`
	// Users are the slots that have started on it, by the name of their service. They stay when the service goes.
	Users map[string][]uint64 `json:",omitempty"`
}

// counts reports whether the copy is data that tasks must find. An empty or unwritten volume that no task has had is not.
func (c *Copy) counts() bool {
	isUnused := c.State == volume.Ready && (c.Empty || c.Unwritten) && len(c.Users) == 0
	return c.State != volume.Spare && !isUnused
}

// present reports whether the node has data of the copy's name, as far as is known.
func (c *Copy) present() bool {
	return c.State != volume.New && (c.State != volume.Missing || c.Other)
}

// Fits reports whether the constraints and platforms of a spec allow a node.
type Fits func(spec *swarm.ServiceSpec, node *store.Node) bool

// Catalog is the volumes of one view, with the changes made since. It is valid as long as the view.
type Catalog struct {
	tx      store.ReadTx
	fits    Fits
	docs    map[string]*Copy    // by key; nil: there is none
	keys    map[string][]string // by the name of a volume
	changed map[string]bool     // keys
	slots   map[string]*slots   // by service id
	started map[string]bool     // by service id: see hasStarted
	more    []*api.Change       // of other objects

	grants   map[string][]grant        // that were changed, by node
	programs map[string]volume.Program // that were changed: see serverPrograms
	// assumed has specs by name that count in place of the stored ones: see CheckServers.
	assumed map[string]*swarm.ServiceSpec
}

// Open returns the catalog of a view. It reads nothing yet. Without fits, every node fits.
func Open(tx store.ReadTx, fits Fits) *Catalog {
	if fits == nil {
		fits = func(*swarm.ServiceSpec, *store.Node) bool { return true }
	}
	return &Catalog{
		tx: tx, fits: fits, docs: map[string]*Copy{}, keys: map[string][]string{}, changed: map[string]bool{},
		slots: map[string]*slots{}, started: map[string]bool{}, grants: map[string][]grant{}, programs: map[string]volume.Program{},
	}
}

// Concerns reports whether a changed object is a record of this package.
func Concerns(k store.Key) bool {
	_, isCopy := copies.Name(k)
	_, isNode := lastReports.Name(k)
	return isCopy || isNode
}

// maxPlainName is the longest name that stands in a key as it is. Paths may be longer than a document's name.
const maxPlainName = 200

func prefixOf(name string) string {
	if len(name) > maxPlainName {
		return fmt.Sprintf("%%%x/", sha256.Sum256([]byte(name)))
	}
	return url.PathEscape(name) + "/"
}

func (c *Catalog) load(key string) *Copy {
	cp, known := c.docs[key]
	if !known {
		if doc := copies.Get(c.tx, key); doc.Version != 0 {
			cp = &doc.Value
		}
		c.docs[key] = cp
	}
	return cp
}

func (c *Catalog) loadAll(keys []string) (list []*Copy) {
	for _, key := range keys {
		if cp := c.load(key); cp != nil {
			list = append(list, cp)
		}
	}
	return list
}

// On returns the copy of a volume on a node, nil if there is none.
func (c *Catalog) On(name, node string) *Copy { return c.load(prefixOf(name) + node) }

// Copies returns those of a volume, spare ones too.
func (c *Catalog) Copies(name string) []*Copy { return c.loadAll(c.keysOf(name)) }

func (c *Catalog) keysOf(name string) []string {
	keys, known := c.keys[name]
	if !known {
		keys = copies.Names(c.tx, prefixOf(name))
		c.keys[name] = keys
	}
	return keys
}

// Data returns the copies of a volume that tasks must find.
func (c *Catalog) Data(name string) []*Copy {
	return slices.DeleteFunc(c.Copies(name), func(cp *Copy) bool { return !cp.counts() })
}

// All returns the copies that the view has, by name.
func (c *Catalog) All() []*Copy { return c.loadAll(copies.Names(c.tx, "")) }

// Readable is All without the records that do not decode. Those must stop only who uses their volume, and lists report them.
func (c *Catalog) Readable() (list []*Copy) {
	for _, key := range copies.Names(c.tx, "") {
		_ = store.Try(func() { list = append(list, c.loadAll([]string{key})...) })
	}
	return list
}

// OfNode returns the copies that the view has on a node.
func (c *Catalog) OfNode(node string) []*Copy {
	return c.loadAll(slices.DeleteFunc(copies.Names(c.tx, ""), func(key string) bool { return !strings.HasSuffix(key, "/"+node) }))
}

// put stores a copy that is new or was changed.
func (c *Catalog) put(cp *Copy) {
	key := prefixOf(cp.Name) + cp.Node
	cp.Hostname = cmp.Or(c.tx.Node(cp.Node).GetHostname(), cp.Hostname)
	if c.load(key) == nil && !slices.Contains(c.keysOf(cp.Name), key) {
		c.keys[cp.Name] = append(c.keys[cp.Name], key)
	}
	c.docs[key] = cp
	if bytes.Equal(copies.Put(key, *cp).GetPutDocument().Json, c.tx.Document(copies.ID(key)).GetJson()) {
		delete(c.changed, key)
	} else {
		c.changed[key] = true
	}
}

func (c *Catalog) drop(cp *Copy) {
	key := prefixOf(cp.Name) + cp.Node
	c.docs[key] = nil
	c.changed[key] = true
}

// Changes returns what was changed, for one transaction. It is refused if one of the records has changed since the view.
func (c *Catalog) Changes() (changes []*api.Change) {
	for _, key := range slices.Sorted(maps.Keys(c.changed)) {
		changes = append(changes, copies.Expect(key, c.tx.Document(copies.ID(key)).GetMeta().GetVersion()))
		if cp := c.docs[key]; cp != nil {
			changes = append(changes, copies.Put(key, *cp))
		} else {
			changes = append(changes, copies.Delete(key))
		}
	}
	return slices.Concat(changes, c.forgetSettingsOfDeleted(), c.changesOfGrants(), c.more)
}

// State is that of a copy with its node's taken into account.
func (c *Catalog) State(cp *Copy) volume.State {
	n := c.tx.Node(cp.Node)
	switch {
	case cp.State == volume.Spare:
	case n == nil:
		return volume.Lost
	case (cp.State.Usable() || c.switchOf(cp) != nil) && isDown(n):
		return volume.Away
	case c.switchOf(cp) != nil:
		return volume.Switching
	}
	return cp.State
}

func isDown(n *store.Node) bool {
	state := swarm.NodeState(n.GetStatus().GetState())
	return state == swarm.NodeStateDown || state == swarm.NodeStateDisconnected
}

// takesTasks reports whether a node, which may be nil, gets new tasks.
func takesTasks(n *store.Node) bool {
	return swarm.NodeState(n.GetStatus().GetState()) == swarm.NodeStateReady && swarm.NodeAvailability(n.Availability) == swarm.NodeAvailabilityActive
}

// isBehind reports whether a node may have data that this state does not know of, because the cluster was recovered since it last reported.
func (c *Catalog) isBehind(node string) bool {
	doc := lastReports.Get(c.tx, node)
	return doc.Version != 0 && doc.Value.Generation != c.tx.Cluster().GetGeneration()
}

// hasEverReported reports whether a node has reported its volumes in any generation of the cluster.
func (c *Catalog) hasEverReported(node string) bool {
	return c.tx.Document(lastReports.ID(node)) != nil
}

// newStamp returns an identity for a copy whose node has not given it one.
func (c *Catalog) newStamp(name, node string) Stamp {
	return Stamp{ID: api.TaskID(name, c.tx.Version(), node+c.tx.Cluster().GetId(), uint32(c.tx.Cluster().GetGeneration())), Generation: 1}
}

// stop tells tasks to end. The orchestrator replaces them.
func (c *Catalog) stop(ids ...string) {
	if len(ids) > 0 {
		c.more = append(c.more, &api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: ids, Desired: uint32(api.TaskShutdown)}}})
	}
}
