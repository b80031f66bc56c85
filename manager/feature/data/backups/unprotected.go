package backups

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// unprotected returns a status for all data in use that nothing backs up.
func unprotected(tx store.ReadTx) (list []backup.Status) {
	ps := readPolicies(tx)
	all := ps.jobs()
	listed := map[string]bool{}
	for _, m := range ps.dataInUse() {
		if listed[m.name] || all.saves(m) {
			continue
		}
		listed[m.name] = true
		list = append(list, ps.unprotectedStatus(m))
	}
	for _, m := range ps.otherStorage() {
		if listed[m.name] || all.saves(m) {
			continue
		}
		listed[m.name] = true
		list = append(list, backup.Status{Kind: backup.Volume, Name: m.name, Service: m.service.Name, Stack: m.stack(), Unprotected: backup.OtherStorage})
	}
	return list
}

func (ps *policies) unprotectedStatus(m mounted) backup.Status {
	status := backup.Status{Kind: backup.Volume, Name: m.name, Service: m.service.Name, Stack: m.stack(), Unprotected: ps.gapOf(m)}
	if status.Unprotected == backup.OutsideProject && m.stack() != "" {
		status.MayBeFolder = !volumes.IsDeployRecorded(ps.tx, m.stack())
	}
	return status
}

// SingleFiles returns, by the name of the service, the files of projects that are bound by themselves and hold data. No backup has them.
func SingleFiles(tx store.ReadTx) map[string][]string {
	catalog := volumes.Open(tx, nil)
	files := map[string][]string{}
	for _, cp := range catalog.Readable() {
		if !cp.SingleFile || !catalog.IsFolder(cp.Name) {
			continue
		}
		for _, svc := range catalog.Users(cp) {
			if catalog.IsWorthSaving(svc, cp) && !slices.Contains(files[svc.Name], cp.Name) {
				files[svc.Name] = append(files[svc.Name], cp.Name)
			}
		}
	}
	return files
}

// explainNoJob returns the error for a request to back up or verify a volume that no job has.
func (b *Backups) explainNoJob(name string) error {
	var advice string
	var isStack bool
	err := b.Store.View(func(tx store.ReadTx) {
		advice = readPolicies(tx).adviceFor(name)
		isStack = namesOnlyAStack(tx, name)
	})
	if err != nil {
		return err
	}

	if isStack {
		return errkind.NotFound("%s is a stack, not a volume: use --stack %[1]s", name)
	}
	if advice == "" {
		return errkind.NotFound("volume %.200s has no backup setting: add x-skein: {backup: {to: TARGET}} at the top of the Compose file, and deploy", name)
	}
	return errkind.NotFound("%.200s gets no backups. %s", name, advice)
}

// namesOnlyAStack reports whether a stack has the name, and no volume has.
func namesOnlyAStack(tx store.ReadTx, name string) bool {
	isInStack := func(s *store.Service) bool { return s.Spec.Labels[api.StackLabel] == name }
	return name != "" && slices.ContainsFunc(tx.Services(), isInStack) && len(volumes.Open(tx, nil).Data(name)) == 0
}

// adviceFor is for a volume that no job has. It returns "" unless a setting at the top of the Compose file is known not to help.
func (ps *policies) adviceFor(name string) string {
	if ps.isOtherStorage(name) {
		return backup.OtherStorage.Advice()
	}

	for _, cp := range ps.catalog.Data(name) {
		for _, svc := range ps.usersByClaim(cp) {
			m := mounted{name: name, kind: cp.Kind, service: svc, singleFile: cp.SingleFile}
			if policy, _ := ps.of(m); policy.To != "" {
				return "The stack's setting skips caches, and volumes that none of its tasks has written to."
			}

			status := ps.unprotectedStatus(m)
			switch gap := status.Unprotected; gap {
			case backup.NoSetting:
			case backup.OfPreview:
				return "It belongs to a preview."
			default:
				return gap.AdviceFor([]backup.Status{status})
			}
		}
	}
	return ""
}

// gapOf says why a volume that no job has gets no backups.
func (ps *policies) gapOf(m mounted) backup.Gap {
	_, from := ps.of(m)
	_, isPreview := previewstate.Get(ps.tx, m.stack())
	switch {
	case isPreview:
		return backup.OfPreview
	case from != fromNowhere:
		return backup.TurnedOff
	}
	return ps.uncoveredGap(m)
}

// uncoveredGap says why a setting at the top of the Compose file would not cover a volume. It is NoSetting if it would.
func (ps *policies) uncoveredGap(m mounted) backup.Gap {
	switch {
	case ps.isOutsideProject(m) && ps.isBoundFolder(m.name):
		return backup.OtherStorage
	case ps.isOutsideProject(m):
		return backup.OutsideProject
	case m.singleFile:
		return backup.SingleFile
	case m.stack() == "" || m.foreign:
		return backup.OutsideStack
	}
	return backup.NoSetting
}

// Annotate says in the plan of a stack which volumes have no backup. It returns warnings about the stack's settings.
func Annotate(tx store.ReadTx, stack string, planned []volume.Planned) (warnings []string) {
	ps := readPolicies(tx)
	all := ps.jobs()
	for _, j := range all.list {
		if j.stack() != stack {
			continue
		}
		for _, name := range j.volumes() {
			if left, found := ps.left[name]; found && ps.own[name] == nil {
				warnings = append(warnings, fmt.Sprintf(`volume %s keeps the backups that it had when service %s was removed: add the settings to the file, `+
					`or end them with "x-skein: {backup: off}" under the volume`, name, left.Service))
			}
		}
	}
	services := slices.DeleteFunc(slices.Clone(tx.Services()), func(s *store.Service) bool { return s.Spec.Labels[api.StackLabel] != stack })
	inUse := ps.dataInUse()
	for i, v := range planned {
		if v.Effect != volume.Kept && v.Effect != volume.CreatedEmpty && v.Effect != volume.Bound {
			continue
		}
		m, isData := findPlanned(v, inUse, services)
		if !isData {
			continue
		}
		policy, _ := ps.of(m)
		planned[i].NoBackup = policy.To == "" && !all.saves(m)
		if planned[i].NoBackup {
			planned[i].BackupAdvice = ps.adviceInPlan(m)
			planned[i].BackupOff = ps.isTurnedOff(m.name, services)
		}
		if planned[i].NoBackup && v.Kind == volume.Named && v.Note == "" {
			planned[i].Note = volume.NoteNoBackup
		}
	}
	return warnings
}

// isTurnedOff reports whether a volume has "backup: off". One with o=bind has the setting under its name, and its data under its path.
func (ps *policies) isTurnedOff(name string, services []*store.Service) bool {
	for _, svc := range services {
		for _, m := range mountsOfService(svc) {
			if storage := volume.StorageOf(m); storage.CopyName() == name && ps.own[storage.Name].IsOff() {
				return true
			}
		}
	}
	return ps.own[name].IsOff()
}

// adviceInPlan says why a volume without backups would get none from a setting at the top of the Compose file. It is empty if it would.
func (ps *policies) adviceInPlan(m mounted) string {
	if gap := ps.uncoveredGap(m); gap != backup.NoSetting {
		return gap.Advice()
	}
	if ps.gapOf(m) == backup.TurnedOff {
		return backup.TurnedOff.Advice()
	}
	return ""
}

// findPlanned returns a volume of a plan as one of the stack's services has it, or will. An anonymous one counts once it holds data.
func findPlanned(v volume.Planned, inUse []mounted, services []*store.Service) (_ mounted, isData bool) {
	for _, m := range inUse {
		if m.name == v.Name && slices.Contains(services, m.service) {
			return m, true
		}
	}
	if len(services) == 0 || v.Kind != volume.Named && v.Kind != volume.Bind {
		return mounted{}, false
	}
	// Whether such a volume gets backups depends on the stack, and not on which of its services mounts it.
	return mounted{name: v.Name, kind: v.Kind, service: services[0]}, true
}
