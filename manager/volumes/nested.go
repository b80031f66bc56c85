package volumes

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Project folders inside each other. The files of an inner folder are part of the outer one, so nodes copy and rename only the outer one.
// The inner one keeps a record of its own, which follows.

// IsInside reports whether a name is a path below a folder.
func IsInside(name, folder string) bool {
	return path.IsAbs(folder) && strings.HasPrefix(name, folder+"/")
}

// IsInsideAny reports whether a name is a path below one of some volumes.
func IsInsideAny(name string, volumes []string) bool {
	return slices.ContainsFunc(volumes, func(folder string) bool { return IsInside(name, folder) })
}

// InnerFolders returns the copies on a node that go wherever a folder goes. Spares and the binds of other stacks are not among them.
func (c *Catalog) InnerFolders(outer, node string) (inner []*Copy) {
	if !c.IsFolder(outer) {
		return nil
	}

	stack := c.StackOf(&Copy{Name: outer, Kind: volume.Bind})
	isOfOtherStack := func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] != stack }
	for _, cp := range c.copiesInside(outer, node) {
		if cp.State != volume.Spare && c.StackOf(cp) == stack && !slices.ContainsFunc(c.Users(cp), isOfOtherStack) {
			inner = append(inner, cp)
		}
	}
	return inner
}

// copiesInside returns the copies that a node has of the project folders below a path.
func (c *Catalog) copiesInside(outer, node string) (inside []*Copy) {
	if !c.IsFolder(outer) {
		return nil
	}
	for _, doc := range folders.List(c.tx, "") {
		if !IsInside(doc.Value.Path, outer) {
			continue
		}
		if cp := c.On(doc.Value.Path, node); cp != nil {
			inside = append(inside, cp)
		}
	}
	return inside
}

// innerByName returns the inner folders on some nodes.
func (c *Catalog) innerByName(outer string, nodes []string) map[string][]*Copy {
	byName := map[string][]*Copy{}
	for _, node := range slices.Compact(slices.Sorted(slices.Values(nodes))) {
		for _, cp := range c.InnerFolders(outer, node) {
			byName[cp.Name] = append(byName[cp.Name], cp)
		}
	}
	return byName
}

// switchAround returns the folder on a node that has a pending switch and contains a path, nil if there is none.
func (c *Catalog) switchAround(name, node string) *Copy {
	for _, dir := range parentsOf(name) {
		if outer := c.On(dir, node); outer != nil && outer.Switch != nil {
			return outer
		}
	}
	return nil
}

// switchOf returns the copy whose switch replaces the data of cp: cp itself, an outer folder, or nil.
func (c *Catalog) switchOf(cp *Copy) *Copy {
	if cp.Switch != nil {
		return cp
	}
	if cp.State != volume.Missing {
		return nil
	}

	outer := c.switchAround(cp.Name, cp.Node)
	if outer == nil {
		return nil
	}
	if _, follows := outer.Switch.Inner[cp.Name]; !follows {
		return nil
	}
	return outer
}

// parentsOf returns the directories above a path without the root, and none for the name of a volume.
func parentsOf(name string) (dirs []string) {
	for dir := path.Dir(name); path.IsAbs(dir) && dir != "/"; dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// isSpareInsideFolder reports whether a copy is the spare of an inner folder. It is put aside with the outer one, and is not missing then.
func (c *Catalog) isSpareInsideFolder(cp *Copy) bool {
	_, _, isKept := volume.ParseKeptName(cp.Name)
	return isKept && len(cp.Users) == 0 && slices.ContainsFunc(parentsOf(cp.Name), c.IsFolder)
}

// switchInnerFolders adds some inner folders to a switch that has just been decided, and ends their tasks.
func (c *Catalog) switchInnerFolders(outer *Copy, inner map[string][]*Copy) error {
	for _, name := range slices.Sorted(maps.Keys(inner)) {
		if err := c.switchInner(outer, name, inner[name]); err != nil {
			return err
		}
	}
	return nil
}

// switchInner gives an inner folder no Switch of its own, because a report would have the node carry that out.
func (c *Catalog) switchInner(outer *Copy, name string, old []*Copy) error {
	to := c.tx.Node(outer.Node)
	here := c.On(name, to.Id)
	if here != nil && here.Switch != nil {
		return errkind.Conflict("%s", c.whySwitching(here))
	}
	if used := c.inUse(old); len(used) > 1 && used[0].Stamp.ID != used[1].Stamp.ID {
		return errkind.Conflict(`folder %s in %s is in use on %s: choose one with "skein volume adopt" first`, name, outer.Name, c.hosts(used))
	}

	var identities InnerSwitch
	if here != nil && here.present() && !here.Other {
		identities.FormerIdentity = here.Identity()
	}
	if spare := c.On(outer.Switch.Spare, to.Id); spare != nil {
		identities.Identity = spare.InnerIdentities[name]
	}
	if outer.Switch.Inner == nil {
		outer.Switch.Inner = map[string]InnerSwitch{}
	}
	outer.Switch.Inner[name] = identities
	c.put(outer)

	c.awaitStamp(name, old, to)
	c.stopTasksOn(c.On(name, to.Id))
	return nil
}

// adoptWithOuter is for an inner folder that was restored as a part of an outer one, and is adopted in the same transaction.
func (c *Catalog) adoptWithOuter(r volume.Request, outer *Copy) (volume.Outcome, error) {
	if isDecidedNow := c.changed[prefixOf(outer.Name)+outer.Node]; !isDecidedNow {
		return volume.Outcome{}, errkind.Conflict("%s", c.whySwitching(outer))
	}

	// The cluster may have no copy of it, or have it on another node than the outer one.
	if _, follows := outer.Switch.Inner[r.Name]; !follows {
		if here := c.On(r.Name, outer.Node); here != nil && here.State != volume.Spare {
			return volume.Outcome{}, foreignInnerError(r.Name)
		}
		if err := c.CheckInProject(r.Name); err != nil {
			return volume.Outcome{}, err
		}
		old, err := c.copiesToReplace(r, outer.Node)
		if err != nil {
			return volume.Outcome{}, err
		}
		if err := c.switchInner(outer, r.Name, old); err != nil {
			return volume.Outcome{}, err
		}
	}

	identities := outer.Switch.Inner[r.Name]
	identities.Identity = cmp.Or(r.Identity, identities.Identity)
	outer.Switch.Inner[r.Name] = identities
	c.put(outer)
	return volume.Outcome{Node: outer.Hostname, NodeID: outer.Node, Replaces: true}, nil
}

func foreignInnerError(name string) error {
	return errkind.Conflict("%s is a bind mount of another stack, so Skein neither moves nor replaces the folder around it: copy its files yourself", name)
}

// followersOf returns the inner folders that still wait for a switch. A person may have replaced one on another node meanwhile.
func (c *Catalog) followersOf(s *Switch, node string) (followers []*Copy) {
	for _, name := range slices.Sorted(maps.Keys(s.Inner)) {
		if cp := c.On(name, node); cp != nil && cp.State == volume.Missing {
			followers = append(followers, cp)
		}
	}
	return followers
}

// finishInner is finishSwitch for the inner folders.
func (c *Catalog) finishInner(s *Switch, node string, listed map[string]*volumepb.Found) {
	for _, cp := range c.followersOf(s, node) {
		if listed[cp.Name] != nil {
			c.inherit(cp, s.Inner[cp.Name].Identity)
			continue
		}
		// The outer folder was reset, or its data is from before this one existed. The next task creates it.
		cp.State = volume.New
		cp.Origin = cp.Stamp.Generation
		cp.Other = false
		c.put(cp)
	}

	if aside := c.On(s.Aside, node); aside != nil && len(s.Inner) > 0 {
		aside.InnerIdentities = map[string]string{}
		for name, identities := range s.Inner {
			aside.InnerIdentities[name] = identities.FormerIdentity
		}
		c.put(aside)
	}
}

// observeInner takes in what reports have said of the inner folders of a switch that has ended.
func (c *Catalog) observeInner(s *Switch, node string, listed map[string]*volumepb.Found) {
	for _, cp := range c.followersOf(s, node) {
		if found := listed[cp.Name]; found != nil {
			c.observe(node, found)
		} else {
			c.observeAbsent(cp)
		}
	}
}

// adoptInner has the inner folders of some copies follow an adoption, if the node is known to have files for them.
func (c *Catalog) adoptInner(outer string, old []*Copy, to *store.Node) {
	inner := c.innerByName(outer, nodesOf(old))
	for _, name := range slices.Sorted(maps.Keys(inner)) {
		here := c.On(name, to.Id)
		if here == nil || !here.present() || here.Switch != nil {
			continue
		}
		if here.State != volume.Ready || len(here.Users) == 0 {
			c.replace(name, inner[name], to, volume.Ready)
		}
	}
}

// resetInner has the inner folders of some copies start empty on a node that has no files of the outer one.
func (c *Catalog) resetInner(outer string, old []*Copy, to *store.Node) {
	inner := c.innerByName(outer, nodesOf(old))
	for _, name := range slices.Sorted(maps.Keys(inner)) {
		if !hasFiles(c.On(name, to.Id)) {
			c.replace(name, inner[name], to, volume.New)
		}
	}
}

// InnerLeftBehind returns the inner folders that a move does not name, although their files go along.
func (c *Catalog) InnerLeftBehind(m *api.VolumeMove) (names []string) {
	for _, outer := range m.Volumes {
		for _, cp := range c.InnerFolders(outer, m.FromNode) {
			if !slices.Contains(m.Volumes, cp.Name) && !slices.Contains(names, cp.Name) {
				names = append(names, cp.Name)
			}
		}
	}
	return names
}

// checkInnerMove refuses a move unless the paths that it names inside its folders are exactly their inner folders.
func (c *Catalog) checkInnerMove(m *api.VolumeMove) error {
	if left := c.InnerLeftBehind(m); len(left) > 0 {
		return errkind.Conflict("%s is inside a folder that moves: name it in the same command", left[0])
	}
	for _, outer := range m.Volumes {
		inner := c.InnerFolders(outer, m.FromNode)
		for _, name := range m.Volumes {
			cp := c.On(name, m.FromNode)
			if IsInside(name, outer) && cp != nil && cp.State != volume.Spare && !slices.Contains(inner, cp) {
				return foreignInnerError(name)
			}
		}
	}
	return nil
}
