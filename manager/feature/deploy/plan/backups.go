package plan

import (
	"context"
	"maps"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

const KindBackups = "backups"

// planBackups decides on the backup settings that no service has: the stack's, and those that removed services have left. They are
// stored when the deploy starts, and no rollback changes them. It runs after planServices, so that such a change alone runs no hook.
func (p *planner) planBackups(ctx context.Context) error {
	_, err := p.cluster.Update(ctx, func(tx store.WriteTx) error {
		var changes []*api.Change
		for _, name := range ledger.SortedKeys(p.before.Services) {
			changes = append(changes, volumes.ForgetReplacedSettings(tx, p.before.Services[name].Spec.Labels)...)
		}
		if p.isGated() {
			ofStack, err := p.planStackBackups(tx)
			if err != nil {
				return err
			}
			changes = append(changes, ofStack...)
			changes = append(changes, p.forgetLeftOff(tx)...)
		}
		tx.Add(changes...)
		p.prepare = append(p.prepare, changes...)
		return nil
	})
	if err != nil {
		return err
	}
	return p.read(p.checkInheritedTargets)
}

// checkInheritedTargets refuses a new "dump" that names no target, in a stack that names none either. A file that says "backup: off"
// passes: staging turns the backups of production's file off in that way.
func (p *planner) checkInheritedTargets(tx store.ReadTx) error {
	if p.Intent == project.IntentRollback || p.Backup != nil || backups.StackDefaults.Get(tx, p.Stack).Value != nil {
		return nil
	}

	former := map[string]backup.Settings{}
	for _, spec := range p.before.AllSpecs() {
		maps.Copy(former, backup.SettingsByVolume(spec.Labels))
	}

	for _, spec := range p.target.AllSpecs() {
		for name, settings := range backup.SettingsByVolume(spec.Labels) {
			if settings.NeedsStackTarget() && !former[name].NeedsStackTarget() {
				return errkind.Invalid(`the backup setting of volume %.200s names no target, and stack %s has none: `+
					`add "x-skein: {backup: {to: TARGET}}" at the top of the file`, name, p.Stack)
			}
		}
	}
	return nil
}

func (p *planner) planStackBackups(tx store.ReadTx) ([]*api.Change, error) {
	have := backups.StackDefaults.Get(tx, p.Stack).Value
	if p.Backup == nil && have != nil {
		p.Notice(project.Warns, `stack %s keeps its backups, although the file has no "backup" at its top: add the settings to the file, `+
			`or end them with "x-skein: {backup: off}"`, p.Stack)
	}
	if len(p.Backup) == 0 {
		// A deployer's settings arrive empty if they are the stored ones.
		p.facts.HasBackups = p.Backup != nil && have != nil
		return nil, nil
	}
	want, err := backup.Settings(p.Backup).ForStack()
	if err != nil {
		return nil, errkind.Invalid("x-skein.backup: %v", err)
	}
	p.facts.HasBackups = !want.IsOff()

	shown := project.Change{Kind: KindBackups, Name: p.Stack, Action: project.Update}
	write := backups.StackDefaults.Put(p.Stack, want)
	switch {
	case want.IsOff():
		want = nil
		shown.Action = project.Remove
		write = backups.StackDefaults.Delete(p.Stack)
	case have == nil:
		shown.Action = project.Create
		p.facts.BeginsBackups = true
	}
	if maps.Equal(have, want) {
		return nil, nil
	}
	for _, key := range ledger.SortedKeys(have, want) {
		if have[key] != want[key] {
			shown.Fields = append(shown.Fields, project.Field{Path: key, Old: have[key], New: want[key]})
		}
	}
	p.plan.Changes = append(p.plan.Changes, shown)
	return []*api.Change{write}, nil
}

// forgetLeftOff ends each "off" that was left with a volume and that the file no longer has. The label does not outlast its line either.
func (p *planner) forgetLeftOff(tx store.ReadTx) (changes []*api.Change) {
	written := map[string]backup.Settings{}
	for _, svc := range p.Services {
		maps.Copy(written, backup.SettingsByVolume(svc.Spec.Labels))
	}
	for _, left := range volumes.AllLeftSettings(tx) {
		if left.Stack == p.Stack && left.Backup.IsOff() && written[left.Source] == nil {
			changes = append(changes, left.Forget())
		}
	}
	return changes
}

// DescribeBackups tells agent/api/access of the backup settings that none of a stack's services has.
func DescribeBackups(tx store.ReadTx, stack string, out *project.Stored) {
	out.Backup = backups.StackDefaults.Get(tx, stack).Value
	out.LeftBackups = map[string]map[string]string{}
	for _, left := range volumes.AllLeftSettings(tx) {
		if left.Stack == stack {
			out.LeftBackups[left.Source] = left.Backup
		}
	}
}
