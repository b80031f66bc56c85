package backups

import (
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// StackDefaults has the backup settings at the top of each stack's file, by the stack's name. Only the deploy of a file changes them.
const StackDefaults store.Collection[backup.Settings] = "backup-defaults"

// origin says where the settings of a volume come from.
type origin int

const (
	fromNowhere origin = iota
	fromService
	fromRemovedService
	fromStack
)

// mounted is a volume as a service has it.
type mounted struct {
	name    string
	kind    volume.Kind
	service *store.Service
	slot    uint64 // 0: all slots have the same volume
	// foreign: the volume is another stack's, and the service only reads it, or it is that stack's project folder.
	foreign bool
	// singleFile: it is a bind of a file. No snapshot can hold one, and trying would fail that of the task's other volumes.
	singleFile bool
}

func (m mounted) stack() string { return m.service.Spec.Labels[api.StackLabel] }

// policies has all backup settings of one view.
type policies struct {
	tx      store.ReadTx
	catalog *volumes.Catalog
	// labelled are the volumes for which a service asks for backups, those of the oldest service first.
	labelled []mounted
	own      map[string]backup.Settings      // by volume, with what they inherit
	left     map[string]volumes.LeftSettings // by volume
}

func readPolicies(tx store.ReadTx) *policies {
	ps := &policies{tx: tx, catalog: volumes.Open(tx, nil), own: map[string]backup.Settings{}, left: map[string]volumes.LeftSettings{}}
	carriers := slices.DeleteFunc(slices.Clone(tx.Services()), func(s *store.Service) bool { return !setting.HasGroup(s.Spec.Labels, backup.Label) })
	for _, svc := range volumes.OldestFirst(carriers) {
		bySource := backup.SettingsByVolume(svc.Spec.Labels)
		for _, source := range slices.Sorted(maps.Keys(bySource)) {
			for _, m := range ps.expand(svc, source) {
				ps.addOwn(m, bySource[source].Inheriting(ps.ofStack(m)))
			}
		}
	}
	for _, left := range volumes.AllLeftSettings(tx) {
		ps.left[left.Volume] = left
	}
	return ps
}

// addOwn notes a service's settings. Where services disagree about a volume, the first that asks for backups counts.
func (ps *policies) addOwn(m mounted, settings backup.Settings) {
	if earlier := ps.own[m.name]; earlier != nil && !earlier.IsOff() && !earlier.NeedsStackTarget() {
		return
	}
	ps.own[m.name] = settings
	if !settings.IsOff() && !settings.NeedsStackTarget() {
		ps.labelled = append(ps.labelled, m)
	}
}

// of returns the policy of a volume: its own setting on a service, else the one that a removed service has left with it, else its
// stack's. A policy without a target means no backups.
func (ps *policies) of(m mounted) (backup.Policy, origin) {
	if own := ps.own[m.name]; own != nil {
		return own.PolicyIn(m.service.Spec, m.name), fromService
	}
	if left, found := ps.left[m.name]; found {
		left.Backup = left.Backup.Inheriting(ps.ofStack(m))
		if left.Service != m.service.Name { // Its commands were written for another image.
			left.Backup = left.Backup.WithoutCommands()
		}
		return left.Backup.PolicyIn(m.service.Spec, m.name), fromRemovedService
	}
	ofStack := ps.ofStack(m)
	if ofStack == nil || m.foreign || m.singleFile || ps.isOutsideProject(m) {
		return backup.DefaultPolicy(m.name), fromNowhere
	}
	return ofStack.Policy(m.name), fromStack
}

func (ps *policies) ofStack(m mounted) backup.Settings {
	return StackDefaults.Get(ps.tx, m.stack()).Value
}

func (ps *policies) isOutsideProject(m mounted) bool {
	return m.kind == volume.Bind && !ps.catalog.IsFolder(m.name)
}

// expand returns the volume that a service names, or one for each slot if the name is a template.
func (ps *policies) expand(svc *store.Service, source string) (list []mounted) {
	if !volume.IsTemplate(source) {
		return []mounted{{name: source, kind: volume.Named, service: svc}}
	}
	nameFor := func(slot uint64) string {
		task := api.TemplateTask{Slot: slot, ServiceID: svc.Id, ServiceName: svc.Name, ServiceLabels: svc.Spec.Labels}
		name, _ := api.ExpandTemplate(source, task.Values(), nil) // The node reports a bad template.
		return name
	}
	slots := map[uint64]bool{}
	ps.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		slots[t.Slot()] = true
		return true
	})
	// A slot that was scaled away still has its data. A name that repeats ends the search, which a template could make endless.
	seen := map[string]bool{}
	for slot := uint64(1); !seen[nameFor(slot)] && len(ps.catalog.Data(nameFor(slot))) > 0; slot++ {
		seen[nameFor(slot)] = true
		slots[slot] = true
	}
	for _, slot := range slices.Sorted(maps.Keys(slots)) {
		if name := nameFor(slot); name != "" {
			list = append(list, mounted{name: name, kind: volume.Named, service: svc, slot: slot})
		}
	}
	return list
}

// dataInUse returns each volume that holds data, once for each service that uses it. Its own stack's services come before
// those of others, and anonymous volumes last.
func (ps *policies) dataInUse() []mounted {
	var named, foreign, anonymous []mounted
	for _, cp := range ps.catalog.Readable() {
		for _, svc := range ps.usersByClaim(cp) {
			if !ps.catalog.IsWorthSaving(svc, cp) {
				continue
			}
			need := cp.NeedOf(svc)
			m := mounted{name: cp.Name, kind: cp.Kind, service: svc, singleFile: cp.SingleFile}
			if cp.Kind == volume.Unnamed || volume.IsTemplate(need.Source()) {
				m.slot = cp.SlotOf(svc)
			}
			if cp.Kind == volume.Unnamed {
				anonymous = append(anonymous, m)
				continue
			}
			owner := ps.catalog.StackOf(cp)
			m.foreign = owner != "" && owner != m.stack() && (!need.Writes || ps.catalog.IsFolder(cp.Name))
			if m.foreign {
				foreign = append(foreign, m)
			} else {
				named = append(named, m)
			}
		}
	}
	return slices.Concat(named, foreign, anonymous)
}

// usersByClaim returns the services that use a copy. First comes the one with whose other volumes it is best saved and verified.
func (ps *policies) usersByClaim(cp *volumes.Copy) []*store.Service {
	var former, writers, others []*store.Service
	for _, svc := range ps.catalog.Users(cp) {
		switch {
		case svc.Name == ps.left[cp.Name].Service:
			former = append(former, svc)
		case !svc.Job() && cp.NeedOf(svc).Writes:
			writers = append(writers, svc)
		default:
			others = append(others, svc)
		}
	}
	return slices.Concat(former, writers, others)
}
