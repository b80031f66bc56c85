package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// The one way to put other data in the place of a volume: a restore, a reset and an undo all switch a spare in.

// Switch is a decision that the node of a copy has yet to carry out.
//
// Until it has, the copy is stored as Missing, with the stamp that the spare is to get. So no task starts on it and nothing copies it.
type Switch struct {
	// Spare is the volume that takes the copy's place. If it is empty, the node makes an empty one.
	Spare string `json:",omitempty"`
	// Aside is the name under which the node keeps what it has under the volume's name.
	Aside string
	// Identity is that of the spare's data, if it is known, and FormerIdentity that of the data which is put aside.
	Identity       string `json:",omitempty"`
	FormerIdentity string `json:",omitempty"`
	// Inner has the folders inside this one, by their paths. Each is stored as Missing too, with the stamp that it is to get.
	Inner map[string]InnerSwitch `json:",omitempty"`
	// Labels are those of a volume that the switch creates.
	Labels map[string]string `json:",omitempty"`
	// ClusterGeneration is the one in which the switch was decided.
	ClusterGeneration uint64 `json:",omitempty"`
	// Problem is why the node's last attempt has failed. It keeps trying.
	Problem string `json:",omitempty"`
}

// InnerSwitch has the identities of a Switch for a folder inside the one that is switched.
type InnerSwitch struct {
	Identity       string `json:",omitempty"`
	FormerIdentity string `json:",omitempty"`
}

// SpareName returns a free name under which a node is to get the data that will replace a volume. It returns "" for a path outside the
// project, which is its owner's business.
func (c *Catalog) SpareName(name string, now time.Time) string {
	if c.isOutsideProject(name) {
		return ""
	}
	return volume.FreeName(volume.RestoredName, name, now, c.isKnown)
}

func (c *Catalog) isKnown(name string) bool { return len(c.Copies(name)) > 0 }

// adoptSpare switches in the spare that a request names.
func (c *Catalog) adoptSpare(r volume.Request, to *store.Node, now time.Time) (volume.Outcome, error) {
	spare := c.On(r.Spare, to.Id)
	if spare == nil || spare.State != volume.Ready {
		return volume.Outcome{}, errkind.NotFound(`node %s has no spare %.200s: see "skein volume ls --cluster"`, to.Hostname, r.Spare)
	}
	if r.Spare == r.Name || kindOf(r.Spare) != kindOf(r.Name) {
		return volume.Outcome{}, errkind.Invalid(`%s cannot be a spare of %s: see "skein volume history %s"`, r.Spare, r.Name, shellquote.Word(r.Name))
	}
	if users := c.servicesOf(spare.Name, []*Copy{spare}); len(users) > 0 {
		return volume.Outcome{}, errkind.Conflict("volume %s is no spare, because service %s uses it: restore a backup of it instead", r.Spare, users[0].Name)
	}
	if err := c.CheckNotSwitching(spare); err != nil {
		return volume.Outcome{}, err
	}
	old, err := c.copiesToReplace(r, to.Id)
	if err != nil {
		return volume.Outcome{}, err
	}
	if len(old) == 0 && len(c.inUse(c.Data(r.Name))) > 0 {
		return volume.Outcome{}, errkind.Conflict(`volume %s is healthy: to replace it all the same, run "skein volume adopt --spare %s %s"`, r.Name, shellquote.Word(r.Spare), shellquote.Word(r.Name))
	}
	out, err := c.switchIn(r.Name, old, to, Switch{Spare: r.Spare, Identity: cmp.Or(r.Identity, spare.Inherited.Identity)}, now)
	if err != nil {
		return out, err
	}
	next := c.On(r.Name, to.Id)
	next.Stack = cmp.Or(next.Stack, r.Stack)
	c.put(next)
	return out, nil
}

// switchIn decides that a spare on a node takes the place of some copies, and ends their tasks.
func (c *Catalog) switchIn(name string, old []*Copy, to *store.Node, s Switch, now time.Time) (volume.Outcome, error) {
	out, err := c.recordSwitch(name, old, to, s, now)
	if err != nil {
		return out, err
	}

	next := c.On(name, to.Id)
	c.stopTasksOn(next)
	return out, c.switchInnerFolders(next, c.innerByName(name, append(nodesOf(old), to.Id)))
}

// recordSwitch is switchIn for a volume on which no task of that node can have started.
func (c *Catalog) recordSwitch(name string, old []*Copy, to *store.Node, s Switch, now time.Time) (volume.Outcome, error) {
	here := c.On(name, to.Id)
	if err := c.checkReplaceable(name, old, to, s); err != nil {
		return volume.Outcome{}, err
	}
	if outer := c.switchAround(name, to.Id); outer != nil {
		return volume.Outcome{}, errkind.Conflict("%s", c.whySwitching(outer))
	}
	s.Aside = volume.FreeName(volume.AsideName, name, now, c.isKnown)
	s.ClusterGeneration = c.tx.Cluster().GetGeneration()
	putsAside := here != nil && here.present()
	if putsAside && !here.Other {
		s.FormerIdentity = here.Identity()
	}
	out := c.awaitStamp(name, old, to)
	next := c.On(name, to.Id)
	next.Switch = &s
	c.put(next)
	c.markSpare(next)
	if putsAside {
		out.Aside = s.Aside
	}
	return out, nil
}

// awaitStamp puts a copy in the place of others that is missing until its node reports data with its new stamp.
func (c *Catalog) awaitStamp(name string, old []*Copy, to *store.Node) volume.Outcome {
	out := c.replace(name, old, to, volume.Missing)
	next := c.On(name, to.Id)
	next.Unchecked = false
	next.Other = true
	next.Unstarted = out.Replaces
	next.Leaving = ""
	c.put(next)
	return out
}

// checkReplaceable refuses a switch that the node cannot do, or that would put aside other data than that of the copies which it replaces.
func (c *Catalog) checkReplaceable(name string, old []*Copy, to *store.Node, s Switch) error {
	if err := c.checkNotRenamed(name, s); err != nil {
		return err
	}

	here := c.On(name, to.Id)
	switch {
	case c.isOutsideProject(name):
		return errkind.Conflict(`%s on node %s is outside the project, so Skein does not replace it: move its files away yourself, or use them with "skein volume adopt"`, name, to.Hostname)
	case here == nil:
		return nil
	case here.Switch != nil:
		return errkind.Conflict("%s", c.whySwitching(here))
	case len(c.Users(here)) > 0 && !slices.Contains(old, here):
		return errkind.Conflict("another replica has its own volume %s on node %s: name another node", name, to.Hostname)
	case isForeignFolder(here, old):
		return foreignFolderError(here)
	}
	return c.CheckNotSwitching(here) // It may be about to get another name.
}

// CheckNotSwitching refuses to touch a copy that a switch is about to rename.
func (c *Catalog) CheckNotSwitching(cp *Copy) error {
	if c.State(cp) == volume.Switching {
		return errkind.Conflict("%s", c.whySwitching(c.switchOf(cp)))
	}
	return c.checkKeepsName(cp)
}

// checkKeepsName refuses a copy that a switch is about to put in the place of another volume.
func (c *Catalog) checkKeepsName(cp *Copy) error {
	next := c.On(cp.SpareFor, cp.Node)
	if next != nil && c.State(next) == volume.Switching && c.switchOf(next).Switch.Spare == cp.Name {
		return errkind.Conflict("%s", c.whySwitching(next))
	}
	return nil
}

// markSpare points from the spare of a copy's switch to that copy, so that a claim need not search all records.
func (c *Catalog) markSpare(cp *Copy) {
	if spare := c.On(cp.Switch.Spare, cp.Node); spare != nil {
		spare.SpareFor = cp.Name
		c.put(spare)
	}
}

func (c *Catalog) whySwitching(cp *Copy) string {
	text := fmt.Sprintf("volume %s on node %s is being replaced by %s", cp.Name, c.nodeName(cp), cmp.Or(cp.Switch.Spare, "an empty one"))
	if cp.Switch.Problem == "" {
		return text
	}
	return fmt.Sprintf(`%s, which fails: %s. The node keeps trying; to keep the present data instead, run "skein volume adopt %s %s"`,
		text, cp.Switch.Problem, shellquote.Word(cp.Name), c.nodeArgument(cp))
}

// Decided is a switch of a node.
type Decided struct {
	Node  *store.Node
	Order *volumepb.Switch
}

// Switches returns those that were decided since the view.
func (c *Catalog) Switches() (list []Decided) {
	for _, cp := range c.loadAll(slices.Sorted(maps.Keys(c.changed))) {
		if cp.Switch != nil {
			list = append(list, Decided{Node: c.tx.Node(cp.Node), Order: c.switchOrder(cp)})
		}
	}
	return list
}

// switchOrder is what the node of a copy is told.
func (c *Catalog) switchOrder(cp *Copy) *volumepb.Switch {
	// Each task that may have been allowed to start was told to end with the decision. Later ones wait for the switch.
	isEnding := func(t *store.Task) bool { return t.Desired > api.TaskRunning }
	tasks := c.tasksOn(cp)
	if spare := c.On(cp.Switch.Spare, cp.Node); spare != nil {
		tasks = append(tasks, c.tasksOn(spare)...)
	}

	var inner []*volumepb.Stamp
	for _, follower := range c.followersOf(cp.Switch, cp.Node) {
		inner = append(inner, &volumepb.Stamp{Name: follower.Name, Id: follower.Stamp.ID, Generation: follower.Stamp.Generation})
		tasks = append(tasks, c.tasksOn(follower)...)
	}
	// The node cannot tell every spare by its stamp, and would refuse to take it along.
	for _, other := range c.copiesInside(cp.Name, cp.Node) {
		if other.State == volume.Spare {
			inner = append(inner, &volumepb.Stamp{Name: other.Name, Id: other.Stamp.ID})
		}
	}

	return &volumepb.Switch{
		Stamp:    &volumepb.Stamp{Name: cp.Name, Id: cp.Stamp.ID, Generation: cp.Stamp.Generation},
		Spare:    cp.Switch.Spare,
		Aside:    cp.Switch.Aside,
		Stack:    cp.Stack,
		Labels:   cp.Switch.Labels,
		Inner:    inner,
		TooEarly: slices.ContainsFunc(tasks, isEnding),
	}
}

// followSwitch compares a switch with all that its node has.
func (c *Catalog) followSwitch(cp *Copy, listed map[string]*volumepb.Found, problem string) {
	s := cp.Switch
	found := listed[cp.Name]
	isDone := found != nil && cp.Stamp == Stamp{found.Id, found.Generation}
	spareIsGone := s.Spare != "" && listed[s.Spare] == nil
	if s.Spare != "" && !spareIsGone && found.GetEmpty() {
		isDone = false // The node died before it renamed a folder, and a container has made the path anew.
	}
	// After the backup that a recovered state is from, a person may have called the switch off, and the app have written on.
	isOutdated := s.ClusterGeneration != c.tx.Cluster().GetGeneration()
	if !isDone && !spareIsGone && !isOutdated {
		s.Problem = fmt.Sprintf("%.1000s", problem)
		c.put(cp)
		c.markSpare(cp) // The report may have begun its record anew.
		return
	}
	// The renamed data may have been restored or moved since that backup. A rollback must follow it, and not wait for the former name.
	if from := c.renamedBy(cp); from != nil && isOutdated && spareIsGone && !isDone {
		c.drop(from)
	}
	// Unless the switch is done, the copy now counts as missing, and a person decides.
	cp.Switch = nil
	c.put(cp)
	if isDone {
		c.finishSwitch(cp, s)
		c.finishInner(s, cp.Node, listed)
	}
	c.observeInner(s, cp.Node, listed)
	if found != nil {
		c.observe(cp.Node, found)
	}
}

// finishSwitch has the identities follow the data, so that an undo continues the history of the former backups.
func (c *Catalog) finishSwitch(cp *Copy, s *Switch) {
	if s.Spare == "" {
		cp.Origin = cp.Stamp.Generation
	} else if spare := c.On(s.Spare, cp.Node); spare != nil {
		cp.Size = spare.Size
		c.drop(spare)
	}
	c.inherit(cp, s.Identity)
	c.restartReaders(cp)
	if aside := c.On(s.Aside, cp.Node); aside != nil {
		c.inherit(aside, s.FormerIdentity)
	}
}

// inherit gives a copy the identity of the data that it was made of, if that is known.
func (c *Catalog) inherit(cp *Copy, identity string) {
	if identity != "" {
		cp.Inherited = Inherited{Identity: identity, InPlaceOf: cp.ownIdentity()}
	}
	c.put(cp)
}

// SwitchResult reports whether there is no point in waiting for a switch any longer, and why if it is not done.
func (c *Catalog) SwitchResult(d Decided) (over bool, _ error) {
	want := d.Order.Stamp
	cp := c.On(want.Name, d.Node.Id)
	switch {
	case cp == nil || cp.Stamp != Stamp{want.Id, want.Generation}:
		return true, errkind.Conflict(`another command has changed volume %s meanwhile: see "skein volume history %s"`, want.Name, shellquote.Word(want.Name))
	case cp.State == volume.Ready:
		return true, nil
	case c.State(cp) == volume.Away:
		return true, errkind.Unavailable("node %s is down: it switches volume %s when it is back", c.nodeName(cp), cp.Name)
	case c.State(cp) == volume.Switching && c.switchOf(cp).Switch.Problem == "":
		return false, nil
	}
	return true, errkind.Conflict("%s", c.Why(cp))
}
