package backups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

// This file tells the gate of deploys what a change of backup settings is about to cost.

// subject is a stack or a volume with backup settings of its own.
type subject struct{ kind, name string }

// policiesOf returns the settings of a stack and of its volumes that ask for backups.
func policiesOf(tx store.ReadTx, stack string) map[subject]backup.Policy {
	bySubject := map[subject]backup.Policy{{"stack", stack}: StackDefaults.Get(tx, stack).Value.Policy(stack)}
	ps := readPolicies(tx)
	for _, m := range ps.labelled {
		if m.stack() == stack {
			bySubject[subject{"volume", m.name}] = ps.own[m.name].Policy(m.name)
		}
	}

	maps.DeleteFunc(bySubject, func(_ subject, p backup.Policy) bool { return p.To == "" })
	return bySubject
}

// SettingRisks compares the settings of a stack in two views. It finds a new target that does not exist, and a new retention under which
// every backup deletes the one before.
func SettingRisks(before, after store.ReadTx, stack string, now time.Time) (risks []project.Risk) {
	former := policiesOf(before, stack)
	knownTargets := map[string]bool{}
	for _, p := range former {
		knownTargets[p.To] = true
	}

	for of, p := range policiesOf(after, stack) {
		if _, err := findTarget(after, p.To); err != nil && !knownTargets[p.To] {
			knownTargets[p.To] = true
			risks = append(risks, project.Risk{
				Code:  project.RiskUnknownTarget,
				Name:  p.To,
				Cause: fmt.Sprintf("there is no backup target %.100s, so the data of stack %s would get no backups there", p.To, stack),
				Fix:   `Correct the name, or have an admin add the target with "skein backup target set"`,
			})
		}

		was, existed := former[of]
		if keepsOnlyNewest(p, now) && !(existed && keepsOnlyNewest(was, now)) {
			risks = append(risks, project.Risk{
				Code: project.RiskShortKeep,
				Name: of.name,
				Cause: fmt.Sprintf("%s %s would keep backups for %v, less than the time between two of them (%s), so each would delete the one before",
					of.kind, of.name, asWritten(p.Keep), p.Schedule),
				Fix: adviceOnShortKeep(p.Keep),
			})
		}
	}
	return risks
}

// asWritten drops the zeros at the end of an age: "6m", and not "6m0s".
func asWritten(keep backup.Keep) string {
	if keep.Age%(24*time.Hour) == 0 { // a count, or days
		return keep.String()
	}
	return printable.ExactDuration(keep.Age)
}

func adviceOnShortKeep(keep backup.Keep) string {
	mayMeanMonths := keep.Age < time.Hour && keep.Age%time.Minute == 0
	if mayMeanMonths {
		return `"m" means minutes: for a month write "keep: 30d"`
	}
	return `Write a longer time, or a number of backups such as "keep: 7"`
}

// keepsOnlyNewest reports whether a retention is an age below each interval of its schedule.
func keepsOnlyNewest(p backup.Policy, now time.Time) bool {
	const intervals = 32 // They may differ, as around a weekend or in February.
	at := after(p.Schedule, p.Timezone, now)
	if p.Keep.Count > 0 || at.IsZero() {
		return false
	}
	for range intervals {
		next := after(p.Schedule, p.Timezone, at)
		if next.Sub(at) <= p.Keep.Age {
			return false
		}
		at = next
	}
	return true
}

// LowerKeep is a change of retention that may delete backups of volumes that are saved together.
type LowerKeep struct {
	target        string
	volumes       []string
	before, after map[string]backup.Keep // by volume
}

// LowerKeeps compares the retentions of a stack's data in two views.
func LowerKeeps(before, after store.ReadTx, stack string) (list []LowerKeep) {
	former := readPolicies(before)
	for _, j := range readPolicies(after).jobs().list {
		if j.stack() != stack {
			continue
		}
		change := LowerKeep{target: j.To, volumes: j.volumes(), before: map[string]backup.Keep{}, after: map[string]backup.Keep{}}
		mayDelete := false
		for _, p := range j.policies {
			was, _ := former.of(mounted{name: p.Volume, service: j.service})
			change.before[p.Volume] = was.Keep
			change.after[p.Volume] = p.Keep
			// A change between an age and a number lowers one of the two to zero.
			isLower := p.Keep.Age < was.Keep.Age || p.Keep.Count < was.Keep.Count
			mayDelete = mayDelete || isLower && len(former.catalog.Data(p.Volume)) > 0
		}
		if mayDelete {
			list = append(list, change)
		}
	}
	return list
}

// CountDeletions returns a risk for each change that deletes backups. A target that does not answer in a few seconds must not stop a
// deploy, so its changes get a warning.
func CountDeletions(ctx context.Context, env feature.Env, changes []LowerKeep) (deletions []project.Risk, uncounted []string, _ error) {
	if len(changes) == 0 {
		return nil, nil, nil
	}
	lister := New(Config{Env: env}) // Listing takes no turn, and needs no cache.
	found, err := lister.survey(ctx, backup.Selection{}, func(string) bool { return false })
	if err != nil {
		return nil, nil, err
	}
	for _, change := range changes {
		names := strings.Join(change.volumes, ", ")
		if found.unlisted[change.target] != nil { // The cause may name the target's address, which is only for admins.
			uncounted = append(uncounted, fmt.Sprintf(`the new "keep" may delete backups of %s: target %s does not answer, so they were not counted`, names, change.target))
		} else if deleted, total := change.count(found.History, time.Now()); deleted > 0 {
			deletions = append(deletions, project.Risk{
				Code:  project.RiskDeletedBackups,
				Name:  change.volumes[0], // The others are in the same backups.
				Cause: fmt.Sprintf(`the new "keep" deletes %d of the %d backups of %s in %s after the next backup`, deleted, total, names, change.target),
				Fix:   `Leave "keep" as it was`,
			})
		}
	}
	return deletions, uncounted, nil
}

// count returns how many backups would go, beyond those that go anyway, if the next one were made now.
func (c LowerKeep) count(all history.History, now time.Time) (deleted, total int) {
	existing := slices.DeleteFunc(all.Of(c.volumes...), func(p volume.Point) bool { return !p.IsBackup() || p.Target != c.target })
	if len(existing) == 0 {
		return 0, 0
	}
	next := existing[0]
	next.Time = now
	next.Verified = ""
	withNext := append(history.History{next}, existing...)
	anyway := map[string]bool{}
	for _, p := range withNext.PlanRetention(history.Keeping{Keep: c.before, LastRun: now, Now: now}).Remove {
		anyway[p.Members[0].File] = true
	}
	for _, p := range withNext.PlanRetention(history.Keeping{Keep: c.after, LastRun: now, Now: now}).Remove {
		if !anyway[p.Members[0].File] {
			deleted++
		}
	}
	return deleted, len(existing)
}
