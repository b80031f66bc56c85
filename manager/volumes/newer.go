package volumes

import (
	"fmt"
	"maps"
	"slices"

	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// A stamp stays with its data under any name. So a recovered state can see what it has forgotten: a volume that was renamed, and a switch
// that a node has left half done.

// Location names the record of a copy.
type Location struct{ Name, Node string }

// compareAcrossNames points each copy to the newest one of the same data, if that has another name and is news to a recovered state.
// It is for the first report of a node to such a state.
func (c *Catalog) compareAcrossNames(reporter string) {
	byID := c.copiesByStampID()
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		same := byID[id]
		newest := newestOf(same)
		if isNews := newest.PresumedSince != 0 || newest.State == volume.Conflict; !isNews {
			continue
		}

		if missing := c.volumeBetweenRenames(newest, same); missing != nil && newest.Node == reporter {
			same = append(same, missing)
		}
		for _, cp := range same {
			isOlder := cp.Name != newest.Name && cp.Stamp.Generation < newest.Stamp.Generation
			if !isOlder || cp.hasKeptName() || !cp.counts() || c.isOnlyCache(cp) {
				continue
			}

			cp.Newer = Location{newest.Name, newest.Node}
			// A node that has yet to report may have a still newer copy, and starts no task until then.
			if cp.Node == reporter || !c.isBehind(cp.Node) {
				c.holdIfOutdated(cp)
			}
			c.put(cp)

			newest.SpareFor = cp.Name
			c.put(newest)
		}
	}
}

// copiesByStampID returns the copies that are no spares by their state, including those that were recorded since the view.
func (c *Catalog) copiesByStampID() map[string][]*Copy {
	c.Readable() // It loads the records.

	byID := map[string][]*Copy{}
	for _, cp := range c.loadAll(slices.Sorted(maps.Keys(c.docs))) {
		if cp.Stamp.ID != "" && cp.State != volume.Spare {
			byID[cp.Stamp.ID] = append(byID[cp.Stamp.ID], cp)
		}
	}
	return byID
}

// newestOf returns the copy with the highest generation. Among equals it prefers a volume to a spare.
func newestOf(same []*Copy) *Copy {
	newest := same[0]
	for _, cp := range same[1:] {
		isEqual := cp.Stamp.Generation == newest.Stamp.Generation
		if cp.Stamp.Generation > newest.Stamp.Generation || isEqual && newest.hasKeptName() {
			newest = cp
		}
	}
	return newest
}

// hasKeptName reports whether a copy is a spare by its name, such as VOLUME.before-TIME, and no task has had it.
func (c *Copy) hasKeptName() bool {
	_, _, isKept := volume.ParseKeptName(c.Name)
	return isKept && len(c.Users) == 0
}

// volumeBetweenRenames returns a record for the volume of a spare, if that has none and its node has died while switching the spare in;
// else nil. A state from before the volume was created would start its tasks on an empty one.
func (c *Catalog) volumeBetweenRenames(spare *Copy, same []*Copy) *Copy {
	name, _, _ := volume.ParseKeptName(spare.Name)
	isVolume := func(cp *Copy) bool { return !cp.hasKeptName() }
	if slices.ContainsFunc(same, isVolume) || len(c.Copies(name)) > 0 || isLastAside(spare, same) {
		return nil
	}

	missing := &Copy{Name: name, Kind: kindOf(name), Node: spare.Node, State: volume.Missing, Size: -1}
	missing.Stamp = Stamp{spare.Stamp.ID, spare.Stamp.Generation - 1}
	if volume.IsUnnamedName(name) {
		missing.Kind = volume.Unnamed
	}
	return missing
}

// isLastAside reports whether a spare is the last of some that was put aside. That one is the newest by itself once a person has
// deleted the volume. Any other is the newest only by the stamp of a switch.
func isLastAside(spare *Copy, same []*Copy) bool {
	_, putAside, isAside := volume.ParseAsideName(spare.Name)
	return isAside && !slices.ContainsFunc(same, func(cp *Copy) bool {
		_, other, _ := volume.ParseAsideName(cp.Name)
		return other.After(putAside)
	})
}

// isOnlyCache reports whether a copy is a cache to all of its services, and so is not worth a wait.
func (c *Catalog) isOnlyCache(cp *Copy) bool {
	users := c.Users(cp)
	isData := func(svc *store.Service) bool { return !isCache(svc.Spec, cp) }
	return cp.Kind == volume.Unnamed && len(users) > 0 && !slices.ContainsFunc(users, isData)
}

// newerCopy returns the copy that Copy.Newer names, nil if there is none or it is no longer the newer one.
func (c *Catalog) newerCopy(cp *Copy) *Copy {
	if cp.Newer == (Location{}) || c.tx.Node(cp.Newer.Node) == nil {
		return nil
	}

	newer := c.On(cp.Newer.Name, cp.Newer.Node)
	if newer == nil || newer.State != volume.Ready && newer.State != volume.Conflict {
		return nil
	}
	if newer.Stamp.ID != cp.Stamp.ID || newer.Stamp.Generation <= cp.Stamp.Generation {
		return nil
	}
	return newer
}

// holdIfOutdated keeps tasks off a copy that has a newer one under another name. The caller stores the copy.
func (c *Catalog) holdIfOutdated(cp *Copy) {
	if cp.State == volume.Ready && c.newerCopy(cp) != nil {
		cp.State = volume.Conflict
		cp.PresumedSince = 0
	}
}

// isAwaitedAsNewer reports whether a copy is the newer one of a volume with another name.
func (c *Catalog) isAwaitedAsNewer(newer *Copy) bool {
	return newer.SpareFor != "" && slices.ContainsFunc(c.Data(newer.SpareFor), func(cp *Copy) bool { return c.newerCopy(cp) == newer })
}

// whyOutdated names only the way to the newer copy. To keep the older one after half a switch would mix the volumes of two moments.
func (c *Catalog) whyOutdated(cp, newer *Copy) string {
	condition := "may be outdated"
	if cp.State == volume.Missing {
		condition = "is missing"
	}
	cause := fmt.Sprintf("volume %s on node %s %s", cp.Name, c.nodeName(cp), condition)

	if newer.State == volume.Conflict {
		return fmt.Sprintf("%s, and its newer copy is named %s: %s", cause, newer.Name, c.Why(newer))
	}
	return fmt.Sprintf(`%s, and node %s has a newer copy named %s: switch to it with "skein volume adopt --spare %s %s %s"`,
		cause, c.nodeName(newer), newer.Name, shellquote.Word(newer.Name), shellquote.Word(cp.Name), c.nodeArgument(newer))
}
