package access

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/protection"
)

// This file has the grants for backup settings that are no labels of a service: a stack's, and those that a removed service has left.

// checkStackBackups wants the grants for a change of the settings at the top of a file. They count as those of a volume STACK_*.
func (q *request) checkStackBackups(stored project.Stored, p *project.Project) error {
	if len(p.Backup) == 0 {
		return nil
	}
	asPolicies := func(settings backup.Settings) policiesByVolume {
		return backupPolicies([]*swarm.ServiceSpec{standInFor(q.route.Ref+"_*", "", settings)})
	}
	before, after := asPolicies(stored.Backup), asPolicies(p.Backup)
	if len(before.lacks(after))+len(after.lacks(before)) == 0 {
		// An admin may change the settings before this deploy starts, and it must not change them back.
		p.Backup = map[string]string{}
	}
	return q.needBackupGrants(before, after)
}

// replacedSettings returns stand-ins for the settings in force for the volumes to which a change gives their first labels.
func (q *request) replacedSettings(change protection.Change) (standIns []*swarm.ServiceSpec, _ error) {
	labelled := map[string]backup.Settings{}
	for _, spec := range change.Before {
		maps.Copy(labelled, backup.SettingsByVolume(spec.Labels))
	}
	var stored *project.Stored
	for _, spec := range change.After {
		for name := range backup.SettingsByVolume(spec.Labels) {
			if labelled[name] != nil {
				continue
			}
			// A refusal names settings, which must not be those of a stack that the user may not see.
			stack := spec.Labels[api.StackLabel]
			if !q.user.MayDeploy(stack) {
				continue
			}
			if stored == nil {
				answer, err := q.storedStack(stack, "")
				if err != nil {
					return nil, err
				}
				stored = &answer
			}
			// If a service outside the change has settings for the volume, those are in force and nothing is replaced.
			hasOwn := func(other swarm.ServiceSpec) bool { return backup.SettingsByVolume(other.Labels)[name] != nil }
			if slices.ContainsFunc(stored.Specs, hasOwn) {
				continue
			}
			inForce, isLeft := stored.LeftBackups[name]
			if !isLeft {
				inForce = stored.Backup
			}
			standIn := standInFor(name, spec.Name, inForce)
			standIn.Labels[api.StackLabel] = stack // Left settings inherit too.
			standIns = append(standIns, standIn)
		}
	}
	return standIns, nil
}

func standInFor(volumeName, service string, settings backup.Settings) *swarm.ServiceSpec {
	return &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: service, Labels: settings.Labels(volumeName)}}
}
