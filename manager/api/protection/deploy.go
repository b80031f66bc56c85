package protection

import (
	"fmt"
	"maps"

	"skein/manager/api/volume"
)

// Deploy decides for a change whose new specs come from a file. What the file says about the backups or the standby copy of a volume
// counts. If it says nothing, they go on, but without automatic failover.
func Deploy(c Change) Decision {
	d := DeployPolicies(c)
	d.keepGates(c, false)
	return d
}

// DeployPolicies is Deploy for the policies of volumes alone.
func DeployPolicies(c Change) Decision {
	d := newDecision(c)
	current := carriersOf(c.Before)
	untouched := carriersOf(c.Untouched)
	for _, s := range sortedSubjects(current) {
		if untouched[s] != nil {
			if d.ends(s) {
				d.Kept = append(d.Kept, fmt.Sprintf("volume %s keeps its %s, because service %s has the settings: deploy that service too",
					s.volume, s.noun(), untouched[s][0].service))
			}
			continue
		}
		if !d.mentions(s) {
			d.keep(s, current[s], usersOf(c.After, s.volume))
		}
	}
	return d
}

// mentions reports whether a service has a policy for a subject, or ends it.
func (d *Decision) mentions(s subject) bool {
	for _, ps := range d.byService {
		if ps[s] != nil {
			return true
		}
	}
	return false
}

func (d *Decision) ends(s subject) bool {
	for _, ps := range d.byService {
		if ps[s] != nil && !ps[s].protects() {
			return true
		}
	}
	return false
}

// keep leaves a policy with the services that have it. If none of them mounts the volume any more, another user of the volume takes it.
func (d *Decision) keep(s subject, current []carrier, users []string) {
	if users == nil {
		d.Lost = append(d.Lost, lost(s))
		return
	}
	keepers := stillAmong(current, users)
	if len(keepers) == 0 {
		keepers = []carrier{{users[0], current[0].policy}}
	}
	for _, keeper := range keepers {
		kept := maps.Clone(keeper.policy)
		// Automatic failover can drop writes, so it needs a file that asks for it.
		if kept.failsOver() {
			kept[keyFailover] = "off"
		}
		d.byService[keeper.service][s] = kept
	}
	key, detail := "backup", ""
	if s.isStandby() {
		key, detail = "standby", ", with automatic failover off"
	}
	d.Kept = append(d.Kept, fmt.Sprintf(`volume %s keeps its %s%s, although the file has no %q for it: add the settings to the file, `+
		`or end them with "x-skein: {%[4]s: off}" under the volume or the label %s=off on service %s`,
		s.volume, s.noun(), detail, key, s.label(volume.KeyEnabled), keepers[0].service))
}

func lost(s subject) string {
	what := "backups"
	if s.isStandby() {
		what = "standby copying"
	}
	return fmt.Sprintf("the settings for %s of volume %s are dropped, because their service no longer mounts it: "+
		"set them on a service that does, if the data is still in use", what, s.volume)
}
