package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

// This file says in a plan what the setting "keep" is about to cost.

// ShortRetentions returns a warning for each setting of a stack under which every backup deletes the one before.
func ShortRetentions(tx store.ReadTx, stack string, now time.Time) (warnings []string) {
	check := func(subject string, settings backup.Settings) {
		if p := settings.Policy(stack); p.To != "" && keepsOnlyNewest(p, now) {
			warnings = append(warnings, fmt.Sprintf(`%s keeps backups for %v, less than the time between two of them (%s), so only the newest stays: `+
				`"m" means minutes; for a month write "keep: 30d"`, subject, p.Keep, p.Schedule))
		}
	}
	check("stack "+stack, StackDefaults.Get(tx, stack).Value)
	ps := readPolicies(tx)
	for _, m := range ps.labelled {
		if m.stack() == stack {
			check("volume "+m.name, ps.own[m.name])
		}
	}
	return warnings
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

// CountDeletions returns a warning for each change that deletes backups, and for each whose target does not answer in a few seconds.
func CountDeletions(ctx context.Context, env feature.Env, changes []LowerKeep) (deletions, uncounted []string, _ error) {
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
			deletions = append(deletions, fmt.Sprintf(`the new "keep" deletes %d of the %d backups of %s in %s after the next backup`, deleted, total, names, change.target))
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
