package standbys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// set is the volumes that have to be on one node, because services tie them together, with all that one view knows of them.
type set struct {
	tx       store.ReadTx
	catalog  *volumes.Catalog
	names    []string
	binds    []string
	services []*store.Service
	policy   *volume.StandbyPolicy // nil: no label asks for a standby copy
	records  map[string]*record
}

// ties says which services mount a volume or a bind, and which are in a volume group.
type ties map[string][]*store.Service

// tiesOf returns the data and the volume group of a service. A group's key is no name of a volume or a bind.
func tiesOf(svc *store.Service) (keys []string) {
	for _, n := range volumes.Needs(svc.Spec, svc.Id, 1) {
		keys = append(keys, n.Name)
	}
	if group := svc.Spec.Labels[store.LabelVolumeGroup]; group != "" {
		keys = append(keys, " "+svc.Spec.Labels[api.StackLabel]+" "+group)
	}
	return keys
}

func readTies(tx store.ReadTx) ties {
	t := ties{}
	for _, svc := range tx.Services() {
		for _, key := range tiesOf(svc) {
			t[key] = append(t[key], svc)
		}
	}
	return t
}

func (t ties) setOf(tx store.ReadTx, name string) *set {
	s := &set{tx: tx, catalog: volumes.Open(tx, placement.Fits), records: map[string]*record{}}
	seen, services := map[string]bool{name: true}, map[*store.Service]bool{}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		for _, svc := range t[queue[0]] {
			if services[svc] {
				continue
			}
			services[svc], s.services = true, append(s.services, svc)
			for _, key := range tiesOf(svc) {
				if !seen[key] {
					seen[key], queue = true, append(queue, key)
				}
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(seen)) {
		if key[0] == '/' {
			s.binds = append(s.binds, key)
		} else if key[0] != ' ' {
			s.names, s.records[key] = append(s.names, key), new(records.Get(tx, key).Value)
		}
	}
	slices.SortFunc(s.services, func(a, b *store.Service) int { return cmp.Compare(a.Name, b.Name) })
	for _, svc := range s.services {
		policies, _ := volume.StandbyPolicies(svc.Spec.Labels) // checked when they were set
		for _, p := range policies {
			s.policy = merge(s.policy, p)
		}
	}
	return s
}

// merge takes the most careful of each.
func merge(a *volume.StandbyPolicy, b volume.StandbyPolicy) *volume.StandbyPolicy {
	if a != nil {
		b.Every, b.MaxLoss, b.Freeze, b.Failover = min(a.Every, b.Every), min(a.MaxLoss, b.MaxLoss), max(a.Freeze, b.Freeze), max(a.Failover, b.Failover)
	}
	return &b
}

// eachSet calls f for those that have a policy or a record. One whose records do not decode does not stop the others.
func eachSet(tx store.ReadTx, f func(*set), failed func(name string, err error)) {
	names := records.Names(tx, "")
	for _, svc := range tx.Services() {
		if volume.HasSettings(svc.Spec.Labels, volume.LabelStandby) {
			policies, _ := volume.StandbyPolicies(svc.Spec.Labels) // checked when they were set
			for _, p := range policies {
				names = append(names, p.Volume)
			}
		}
	}
	if names == nil {
		return
	}
	slices.Sort(names)
	t, done := readTies(tx), map[string]bool{}
	for _, name := range slices.Compact(names) {
		if done[name] {
			continue
		}
		err := store.Try(func() {
			s := t.setOf(tx, name)
			for _, name := range s.names {
				done[name] = true
			}
			f(s)
		})
		if err != nil {
			failed(name, err)
		}
	}
}

// primary returns the copies that tasks start on, which are on one node. It returns none while no volume exists.
func (s *set) primary() (list []*volumes.Copy, _ error) {
	if i := slices.IndexFunc(s.services, func(svc *store.Service) bool { return volumes.KeepsOwnCopies(svc.Spec) }); i >= 0 {
		return nil, errkind.Precondition("service %s has a copy of its own on each node", s.services[i].Name)
	}
	for _, name := range s.names {
		data := s.catalog.Shared(name)
		if len(data) > 1 {
			return nil, errkind.Precondition(`volume %s is on the nodes %s and %s: name the right copy with "skein volume adopt"`, name, data[0].Hostname, data[1].Hostname)
		}
		if len(data) == 0 || data[0].State == volume.New {
			continue
		}
		if list = append(list, data[0]); data[0].Node != list[0].Node {
			return nil, errkind.Precondition("volume %s is on node %s, and %s, which its services need too, on %s", name, data[0].Hostname, list[0].Name, list[0].Hostname)
		}
	}
	return list, nil
}

// inOrder reports whether the node of some copies is up, and has them as their records say.
func (s *set) inOrder(list []*volumes.Copy) bool {
	return !slices.ContainsFunc(list, func(cp *volumes.Copy) bool {
		return cp.State != volume.Ready || cp.Before != nil || cp.Unchecked || !feature.IsReady(s.tx.Node(cp.Node))
	})
}

// boundBind returns a bind with data that keeps the services on their node, "" if there is none.
func (s *set) boundBind() string {
	if i := slices.IndexFunc(s.binds, func(path string) bool { return len(s.catalog.Data(path)) > 0 }); i >= 0 {
		return s.binds[i]
	}
	return ""
}

func (s *set) held() bool {
	return slices.ContainsFunc(s.names, func(name string) bool {
		return s.tx.Document(records.ID(name)) != nil && feature.Held(s.tx, s.records[name].Generation)
	})
}

// newest returns the last snapshot that a node of the cluster has, and the copies that it is of.
func (s *set) newest(list []*volumes.Copy) (last snapshot, of []*volumes.Copy) {
	for _, cp := range list {
		if r := s.records[cp.Name]; s.tx.Node(r.Node) != nil && r.Node != cp.Node && r.Time.After(last.Time) {
			last = r.snapshot
		}
	}
	for _, cp := range list {
		if r := s.records[cp.Name]; last.Node != "" && r.Node == last.Node && r.Time.Equal(last.Time) {
			of = append(of, cp)
		}
	}
	return last, of
}

// unfit returns why a node cannot take the volumes and their tasks, "" if it can.
func (s *set) unfit(n *store.Node, from string) string {
	switch {
	case n.Id == from:
		return "has them already"
	case !feature.IsReady(n):
		return "is not up"
	case n.Availability != "active":
		return "takes no tasks"
	case n.FeatureLevel < api.LevelGates:
		return "is of an older version"
	}
	for _, svc := range s.services {
		if !placement.Fits(svc.Spec, n) {
			return "does not meet the constraints of service " + svc.Name
		}
	}
	for _, name := range s.names {
		if cp := s.catalog.On(name, n.Id); cp != nil && slices.Contains(s.catalog.Data(name), cp) {
			return "has other data under the name " + name
		}
	}
	return ""
}

// patience is how long the node of a standby copy may be down before another gets one.
const patience = 10 * time.Minute

// choose returns the node for the standby copy: the one that has it, else one that has a part of it, else the one with the fewest copies.
func (s *set) choose(list []*volumes.Copy, now time.Time) (*store.Node, error) {
	last, _ := s.newest(list)
	current, from := s.tx.Node(last.Node), list[0].Node
	if current != nil && (s.unfit(current, from) == "" || !feature.IsReady(current) && now.Before(sinceOf(current).Add(patience))) {
		return current, nil
	}
	load := map[string]int{}
	for _, doc := range records.List(s.tx, "") {
		for _, id := range doc.Value.Holders {
			load[id]++
		}
	}
	for _, id := range s.records[list[0].Name].Holders {
		load[id] = -1
	}
	fit := slices.DeleteFunc(slices.Clone(s.tx.Nodes()), func(n *store.Node) bool { return s.unfit(n, from) != "" })
	if len(fit) == 0 {
		return current, errkind.Precondition("no other node is up that its services may run on: add one, or widen their constraints")
	}
	return slices.MinFunc(fit, func(a, b *store.Node) int {
		return cmp.Or(cmp.Compare(load[a.Id], load[b.Id]), cmp.Compare(a.Hostname, b.Hostname))
	}), nil
}

func sinceOf(n *store.Node) time.Time { return time.Unix(0, n.GetStatus().GetSince()) }

func (s *set) users() (names []string) {
	for _, svc := range s.services {
		names = append(names, svc.Name)
	}
	return names
}

func namesOf(list []*volumes.Copy) (names []string) {
	for _, cp := range list {
		names = append(names, cp.Name)
	}
	return names
}

func stampsOf(list []*volumes.Copy) (stamps []*volumepb.Stamp) {
	for _, cp := range list {
		stamps = append(stamps, wire(cp.Name, cp.Stamp))
	}
	return stamps
}

func wire(name string, s volumes.Stamp) *volumepb.Stamp {
	return &volumepb.Stamp{Name: name, Id: s.ID, Generation: s.Generation}
}

// same returns the records that this view has of some copies, and fails unless they are the same data still.
func (s *set) same(list []*volumes.Copy) (now []*volumes.Copy, _ error) {
	for _, was := range list {
		cp := s.catalog.On(was.Name, was.Node)
		if cp == nil || cp.Stamp != was.Stamp || cp.State != was.State || s.records[was.Name] == nil {
			return nil, errkind.Precondition("volume %s or its services have changed meanwhile: try again", was.Name)
		}
		now = append(now, cp)
	}
	return now, nil
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func bindAdvice(path string) string {
	return fmt.Sprintf("its services also have data in the bind %s, which is not copied: make a volume of that", path)
}
