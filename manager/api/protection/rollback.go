package protection

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
)

const (
	keyKeep     = "keep"
	keySchedule = "schedule"
)

// RollBack decides for a change whose new specs are those of an earlier revision. A policy that is in force stays, and one that has ended
// since comes back. history has the specs that the services have had, the newest first. It is read only for backups that come back.
func RollBack(c Change, history iter.Seq[*swarm.ServiceSpec]) Decision {
	d := RollBackPolicies(c, history)
	d.keepGates(c, true)
	return d
}

// RollBackPolicies is RollBack for the policies of volumes alone.
func RollBackPolicies(c Change, history iter.Seq[*swarm.ServiceSpec]) Decision {
	d := newDecision(c)
	current := carriersOf(c.Before)
	earlier := carriersOf(c.After)
	untouched := carriersOf(c.Untouched)
	for _, s := range sortedSubjects(current) {
		d.carryOver(s, current[s], earlier[s], usersOf(c.After, s.volume), untouched[s] != nil)
	}
	for _, s := range sortedSubjects(earlier) {
		if current[s] == nil {
			inUse := usersOf(c.Before, s.volume) != nil
			d.bringBack(s, earlier[s], inUse, history)
		}
	}
	return d
}

// carryOver keeps a policy that is in force. heldElsewhere says that a service outside the rollback has it.
func (d *Decision) carryOver(s subject, current, earlier []carrier, users []string, heldElsewhere bool) {
	for _, ps := range d.byService {
		delete(ps, s)
	}
	keepers := stillAmong(current, users)
	if len(keepers) == 0 && heldElsewhere {
		return
	}
	if users == nil {
		d.Lost = append(d.Lost, lost(s))
		return
	}
	if len(keepers) == 0 {
		heir := users[0]
		if earlier != nil {
			heir = earlier[0].service
		}
		keepers = []carrier{{heir, current[0].policy}}
	}
	for _, keeper := range keepers {
		was := policyFor(keeper.service, earlier)
		kept := maps.Clone(keeper.policy)
		if s.isStandby() {
			d.limitFailover(s, kept, was)
		} else {
			raiseBackups(kept, was)
			for _, other := range current {
				if !slices.Contains(users, other.service) {
					lengthenKeep(kept, other.policy)
				}
			}
		}
		d.byService[keeper.service][s] = kept
		if !sameApartFromFailover(kept, was) {
			d.Kept = append(d.Kept, fmt.Sprintf("volume %s keeps the current settings for its %s: a rollback never lowers the protection of data",
				s.volume, s.noun()))
		}
	}
}

// policyFor returns the policy of a service, or else that of the first carrier; nil if there is none.
func policyFor(service string, carriers []carrier) policy {
	if len(carriers) == 0 {
		return nil
	}
	own := slices.IndexFunc(carriers, func(c carrier) bool { return c.service == service })
	return carriers[max(own, 0)].policy
}

func sameApartFromFailover(a, b policy) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	delete(a, keyFailover)
	delete(b, keyFailover)
	return (a == nil) == (b == nil) && maps.Equal(a, b)
}

// limitFailover leaves automatic failover on only if both revisions ask for it, because it can drop writes.
func (d *Decision) limitFailover(s subject, kept, other policy) {
	if kept.failsOver() == other.failsOver() {
		return
	}
	if kept.failsOver() {
		kept[keyFailover] = "off"
	}
	d.Kept = append(d.Kept, fmt.Sprintf(`automatic failover of volume %s is off, because only one of the two revisions asks for it: `+
		`to turn it on, deploy a file that has "failover"`, s.volume))
}

// raiseBackups takes from an earlier policy what is clearly more protection. Of other differences, such as two targets, nobody can tell.
func raiseBackups(kept, earlier policy) {
	if earlier == nil {
		return
	}
	lengthenKeep(kept, earlier)
	if kept[keySchedule] == backup.Off {
		kept.take(keySchedule, earlier)
	}
}

// lengthenKeep takes the retention of another policy if that is longer. An age and a number do not compare, so then nothing changes.
func lengthenKeep(kept, other policy) {
	if kept.inheritsKeep() || other.inheritsKeep() {
		return
	}

	have, offered := kept.keep(), other.keep()
	longerAge := have.Age > 0 && offered.Age > have.Age
	largerCount := have.Count > 0 && offered.Count > have.Count
	if longerAge || largerCount {
		kept.take(keyKeep, other)
	}
}

// inheritsKeep reports whether the retention may be that of the stack, which can be longer or shorter than any other.
func (p policy) inheritsKeep() bool { return p[backup.KeyDump] != "" && p[keyKeep] == "" }

func (p policy) keep() backup.Keep {
	keep, _ := backup.ParseKeep(cmp.Or(p[keyKeep], backup.DefaultKeep)) // It was checked when it was set.
	return keep
}

// take gives a key the value that it has in another policy, which may be the default.
func (p policy) take(key string, from policy) {
	delete(p, key)
	if value, ok := from[key]; ok {
		p[key] = value
	}
}

// bringBack restores a policy that has ended since. inUse says that a service mounts the volume now, and so runs without failover.
func (d *Decision) bringBack(s subject, earlier []carrier, inUse bool, history iter.Seq[*swarm.ServiceSpec]) {
	for _, c := range earlier {
		restored := maps.Clone(c.policy)
		if s.isStandby() && inUse {
			d.limitFailover(s, restored, nil)
		}
		// The backups of the last policy are still on their target, and a shorter retention would delete them.
		if last := lastBackupPolicy(s, history); last != nil && last.keep() != restored.keep() {
			restored.take(keyKeep, last)
			lengthenKeep(restored, c.policy)
		}
		if restored.keep() != c.policy.keep() {
			d.Kept = append(d.Kept, fmt.Sprintf(`the backups of volume %s start again with "keep: %v", as they last had: a rollback never shortens it`,
				s.volume, restored.keep()))
		}
		d.byService[c.service][s] = restored
	}
}

func lastBackupPolicy(s subject, history iter.Seq[*swarm.ServiceSpec]) policy {
	if s.isStandby() {
		return nil
	}
	for spec := range history {
		if p := policiesOf(spec)[s]; p.protects() {
			return p
		}
	}
	return nil
}
