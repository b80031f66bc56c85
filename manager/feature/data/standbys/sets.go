package standbys

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// volumeSet is the volumes that have to be on one node because tasks use them together, with all that one view of the store knows of them.
type volumeSet struct {
	tx      store.ReadTx
	catalog *volumes.Catalog
	// names are those of the volumes, named and anonymous, in alphabetical order.
	names    []string
	binds    []string
	slots    []*slot
	services []*store.Service
	policy   *volume.StandbyPolicy // nil: no label asks for a standby copy
	records  map[string]*record    // by the name of a volume
}

// slot is one replica of a service, with what ties it to a node.
type slot struct {
	service *store.Service
	number  uint64
	ties    []tie
}

// tie is something that keeps all slots which have it on one node.
type tie struct {
	kind tieKind
	name string
}

type tieKind int

const (
	volumeTie tieKind = iota
	bindTie
	groupTie
)

// slotIndex finds the slots that have a tie.
type slotIndex struct {
	tx    store.ReadTx
	byTie map[tie][]*slot
	all   []*slot
}

func indexSlots(tx store.ReadTx) slotIndex {
	index := slotIndex{tx: tx, byTie: map[tie][]*slot{}}
	catalog := volumes.Open(tx, placement.Fits)
	for _, svc := range tx.Services() {
		for _, s := range slotsOf(tx, catalog, svc) {
			index.all = append(index.all, s)
			for _, t := range s.ties {
				index.byTie[t] = append(index.byTie[t], s)
			}
		}
	}
	return index
}

// slotsOf returns the first slot of a service, which stands for all that mount the same names, and each slot that has a volume of its own.
func slotsOf(tx store.ReadTx, catalog *volumes.Catalog, svc *store.Service) (slots []*slot) {
	anonymous := catalog.Unnamed(svc.Spec)
	ownVolumes := anonymous
	if mountsTemplate(svc) {
		ownVolumes = catalog.All()
	}
	numbers := map[uint64]bool{1: true}
	for _, cp := range ownVolumes {
		for _, number := range cp.Users[svc.Name] {
			numbers[number] = true
		}
	}
	for _, number := range slices.Sorted(maps.Keys(numbers)) {
		s := &slot{service: svc, number: number, ties: declaredTies(tx, svc, number)}
		if volumes.KeepsUnnamed(svc.Spec) {
			// An anonymous volume that was removed stays in its set for as long as it has a standby copy.
			prefix := volume.UnnamedPrefix(svc.Name, number)
			for _, name := range records.Names(tx, prefix) {
				s.ties = append(s.ties, tie{volumeTie, name})
			}
		}
		for _, cp := range anonymous {
			if slices.Contains(cp.Users[svc.Name], number) {
				s.ties = append(s.ties, tie{volumeTie, cp.Name})
			}
		}
		slots = append(slots, s)
	}
	return slots
}

func mountsTemplate(svc *store.Service) bool {
	container := svc.Spec.TaskTemplate.ContainerSpec
	return container != nil && slices.ContainsFunc(container.Mounts, func(m mount.Mount) bool { return volume.IsTemplate(m.Source) })
}

// declaredTies returns the ties that the spec of a service gives one of its slots.
func declaredTies(tx store.ReadTx, svc *store.Service, number uint64) (ties []tie) {
	for _, need := range volumes.NeedsIn(tx, svc, svc.Spec, number) {
		if need.BoundFolder && len(volumes.Open(tx, nil).Data(need.Name)) == 0 {
			continue // It is on a network file system, so its services need not fail over together.
		}
		if need.Kind == volume.Bind {
			ties = append(ties, tie{bindTie, need.Name})
		} else {
			ties = append(ties, tie{volumeTie, need.Name})
		}
	}
	if group := svc.Spec.Labels[store.LabelVolumeGroup]; group != "" {
		ties = append(ties, tie{groupTie, svc.Spec.Labels[api.StackLabel] + " " + group})
	}
	return ties
}

// setOf returns the set that a volume is in.
func (index slotIndex) setOf(name string) *volumeSet { return index.setTiedTo(tie{volumeTie, name}) }

func (index slotIndex) setTiedTo(first tie) *volumeSet {
	set := &volumeSet{tx: index.tx, catalog: volumes.Open(index.tx, placement.Fits), records: map[string]*record{}}
	queue := []tie{first}
	seenTies := map[tie]bool{queue[0]: true}
	seenSlots := map[*slot]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		set.addTie(queue[0])
		for _, s := range index.byTie[queue[0]] {
			if seenSlots[s] {
				continue
			}
			seenSlots[s] = true
			set.addSlot(s)
			for _, t := range s.ties {
				if !seenTies[t] {
					seenTies[t] = true
					queue = append(queue, t)
				}
			}
		}
	}
	slices.Sort(set.names)
	slices.Sort(set.binds)
	slices.SortFunc(set.services, func(a, b *store.Service) int { return cmp.Compare(a.Name, b.Name) })
	set.policy = policyOf(set.services)
	return set
}

func (s *volumeSet) addTie(t tie) {
	switch t.kind {
	case volumeTie:
		s.names = append(s.names, t.name)
		s.records[t.name] = new(records.Get(s.tx, t.name).Value)
	case bindTie:
		s.binds = append(s.binds, t.name)
	}
}

func (s *volumeSet) addSlot(added *slot) {
	s.slots = append(s.slots, added)
	if !slices.Contains(s.services, added.service) {
		s.services = append(s.services, added.service)
	}
}

func policiesOf(svc *store.Service) []volume.StandbyPolicy {
	if !setting.HasGroup(svc.Spec.Labels, volume.LabelStandby) {
		return nil
	}
	policies, _ := volume.StandbyPolicies(svc.Spec.Labels) // The labels were checked when they were set.
	return policies
}

// policyOf returns the one policy for all volumes of some services, nil if none of them has a standby setting.
func policyOf(services []*store.Service) *volume.StandbyPolicy {
	var combined *volume.StandbyPolicy
	for _, svc := range services {
		for _, policy := range policiesOf(svc) {
			if combined != nil {
				policy = combinePolicies(*combined, policy)
			}
			combined = &policy
		}
	}
	return combined
}

// combinePolicies returns one policy for two volumes that must fail over together.
func combinePolicies(a, b volume.StandbyPolicy) volume.StandbyPolicy {
	combined := volume.StandbyPolicy{
		Every:   min(a.Every, b.Every),
		MaxLoss: min(a.MaxLoss, b.MaxLoss),
		Freeze:  max(a.Freeze, b.Freeze),
	}
	// Automatic failover can drop recent writes, so both volumes must ask for it.
	if a.AutomaticFailover() && b.AutomaticFailover() {
		combined.Failover = max(a.Failover, b.Failover)
	}
	return combined
}

// forEachSet calls visit for each volume set that has a standby policy or a record. A set whose records do not decode is passed to
// undecodable, and does not stop the others.
func forEachSet(tx store.ReadTx, visit func(*volumeSet), undecodable func(name string, err error)) {
	names := records.Names(tx, "")
	hasPolicy := func(svc *store.Service) bool { return len(policiesOf(svc)) > 0 }
	if len(names) == 0 && !slices.ContainsFunc(tx.Services(), hasPolicy) {
		return
	}
	index := indexSlots(tx)
	for _, s := range index.all {
		if !hasPolicy(s.service) {
			continue
		}
		for _, t := range s.ties {
			if t.kind == volumeTie {
				names = append(names, t.name)
			}
		}
	}
	slices.Sort(names)
	visited := map[string]bool{}
	for _, name := range slices.Compact(names) {
		if visited[name] {
			continue
		}
		err := store.Try(func() {
			set := index.setOf(name)
			for _, member := range set.names {
				visited[member] = true
			}
			visit(set)
		})
		if err != nil {
			undecodable(name, err)
		}
	}
}

// primary is the copies that the tasks of a set start on. They are on one node, and the named volumes come first.
type primary []*volumes.Copy

func (p primary) nodeID() string   { return p[0].Node }
func (p primary) hostname() string { return p[0].Hostname }

func (p primary) names() (names []string) {
	for _, cp := range p {
		names = append(names, cp.Name)
	}
	return names
}

// primary returns none while no volume of the set exists.
func (s *volumeSet) primary() (primary, error) {
	for _, svc := range s.services {
		if volumes.KeepsOwnCopies(svc.Spec) {
			return nil, errkind.Precondition("service %s has a copy of its own on each node", svc.Name)
		}
	}
	var found primary
	var anonymous []*volumes.Copy
	for _, name := range s.names {
		data := s.catalog.Shared(name)
		switch {
		case len(data) == 0:
		case data[0].Kind == volume.Unnamed:
			anonymous = append(anonymous, data...)
		case len(data) > 1:
			return nil, errkind.Precondition(`volume %s is on the nodes %s and %s: name the right copy with "skein volume adopt"`, name, data[0].Hostname, data[1].Hostname)
		case data[0].State == volume.New:
		case len(found) > 0 && data[0].Node != found.nodeID():
			return nil, errkind.Precondition("volume %s is on node %s, and %s, which its services need too, on %s", name, data[0].Hostname, found[0].Name, found.hostname())
		default:
			found = append(found, data[0])
		}
	}
	// Tasks follow their named volumes. An anonymous volume on another node is left over from an earlier task, and none starts on it.
	for _, cp := range anonymous {
		if cp.State != volume.New && (len(found) == 0 || cp.Node == found.nodeID()) {
			found = append(found, cp)
		}
	}
	return found, nil
}

func (s *volumeSet) isUp(nodeID string) bool { return feature.IsReady(s.tx.Node(nodeID)) }

// whyTooOld returns the way out for a node that is held back for its version, and "" for any other. Such a node is not up, but it runs its
// tasks and has all their writes. Once it falls silent it is marked down like any other.
func (s *volumeSet) whyTooOld(nodeID string) string {
	node := s.tx.Node(nodeID)
	if err := volumes.CheckNotTooOld(node); err != nil && node.IsHeld() {
		return err.Error()
	}
	return ""
}

// inOrder reports whether the node of some copies is up, and has them as their records say.
func (s *volumeSet) inOrder(copies primary) bool {
	for _, cp := range copies {
		isConfirmed := cp.Before == nil && !cp.Unchecked
		if cp.State != volume.Ready || !isConfirmed || !s.isUp(cp.Node) {
			return false
		}
	}
	return true
}

// bindWithData returns a bind that keeps the services on their node, "" if there is none.
func (s *volumeSet) bindWithData() string {
	return cmp.Or(s.bindsToMove("")...)
}

func bindAdvice(path string) string {
	return "its services also have data in the bind " + path + ", which is not copied: copy its files into a named volume, and mount that instead"
}

// isHeld reports whether the records are from a restored state that no admin has confirmed yet.
func (s *volumeSet) isHeld() bool {
	return slices.ContainsFunc(s.names, func(name string) bool {
		return s.tx.Document(records.ID(name)) != nil && feature.Held(s.tx, s.records[name].Generation)
	})
}

func (s *volumeSet) failsOverAutomatically() bool {
	return s.policy != nil && s.policy.AutomaticFailover()
}

func (s *volumeSet) serviceNames() (names []string) {
	for _, svc := range s.services {
		names = append(names, svc.Name)
	}
	return names
}

// verifyUnchanged returns this view's records of some copies, and fails unless they are still the same data.
func (s *volumeSet) verifyUnchanged(earlier primary) (current primary, _ error) {
	for _, was := range earlier {
		cp := s.catalog.On(was.Name, was.Node)
		isSame := cp != nil && cp.Stamp == was.Stamp && (cp.State == was.State || s.isUnreadable(cp))
		if !isSame || s.records[was.Name] == nil {
			return nil, errkind.Precondition("volume %s or its services have changed meanwhile: try again", was.Name)
		}
		current = append(current, cp)
	}
	return current, nil
}

func isBindPath(name string) bool { return strings.HasPrefix(name, "/") }
