package access

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
)

// policiesInForce is backupPolicies with the keys that a "dump" takes from its stack, so that a grant is needed for just what changes.
//
// It leaves out "dump: true", which needs no grant: the commands are Skein's, and a deployer can run pg_dump anyway. Turning such a
// volume's backups off still removes the stack's target from it.
func (q *request) policiesInForce(specs []*swarm.ServiceSpec) (policiesByVolume, error) {
	var standIns []*swarm.ServiceSpec
	for _, spec := range specs {
		stack := spec.Labels[api.StackLabel]

		for name, settings := range backup.SettingsByVolume(spec.Labels) {
			// A refusal names settings, which must not be those of a stack that the user may not see.
			if settings[backup.KeyDump] != "" && stack != "" && q.user.MayDeploy(stack) {
				stored, err := q.storedStack(stack, "")
				if err != nil {
					return nil, err
				}
				settings = maps.Clone(settings.Inheriting(stored.Backup))
				if settings.HasBuiltInDump() {
					delete(settings, backup.KeyDump)
				}
			}
			standIns = append(standIns, standInFor(name, spec.Name, settings))
		}
	}
	return backupPolicies(standIns), nil
}
