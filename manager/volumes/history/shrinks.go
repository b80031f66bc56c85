package history

import (
	"fmt"
	"slices"

	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// This file finds the backups that may be the last ones with the data: those before one that has shrunk sharply.

const (
	// A backup has shrunk sharply if it has less than one part in shrinkFactor of an earlier one.
	shrinkFactor = 4
	// smallData bytes of a volume come and go with temporary files. A dump has no such files, and may be far smaller.
	smallData = 1 << 20
)

// Shrink is a backup and the next one, which has shrunk sharply against it.
// Retention keeps both, since nothing but the second shows why the first must stay.
type Shrink struct{ Before, After volume.Point }

// Sizes returns the bytes by which the two backups are compared.
func (s Shrink) Sizes() (was, is int64) {
	if s.Before.Size() >= 0 && s.After.Size() >= 0 {
		return s.Before.Size(), s.After.Size()
	}
	return s.Before.Stored(), s.After.Stored()
}

func hasShrunk(before, after volume.Point) bool {
	was, is := Shrink{before, after}.Sizes()
	if before.Kind != volume.DumpPoint && was < smallData {
		return false
	}
	return is >= 0 && is*shrinkFactor < was
}

// isAcceptedBetween reports whether a person has accepted a smaller size between two backups.
func isAcceptedBetween(before, after volume.Point) bool {
	return !before.NextAcceptance.IsZero() && before.NextAcceptance.Before(after.Time)
}

// Shrinks returns those among the backups of some volumes that are not settled yet, the oldest first.
func (h History) Shrinks(names ...string) (shrinks []Shrink) {
	lines := map[string]History{}
	for _, p := range slices.Backward(h.Of(names...)) {
		if p.IsBackup() && p.Missing == 0 {
			lines[lineOf(p)] = append(lines[lineOf(p)], p)
		}
	}

	for _, line := range lines {
		shrinks = append(shrinks, shrinksOfLine(line)...)
	}
	slices.SortFunc(shrinks, func(a, b Shrink) int { return a.Before.Time.Compare(b.Before.Time) })
	return shrinks
}

// shrinksOfLine returns the shrinks that are not settled in the whole backups of one line, which come the oldest first.
func shrinksOfLine(line History) (open []Shrink) {
	for i, p := range line {
		if p.Verified != "" {
			open = slices.DeleteFunc(open, func(s Shrink) bool { return !hasShrunk(s.Before, p) })
		}
		if i == 0 || !hasShrunk(line[i-1], p) || isAcceptedBetween(line[i-1], p) {
			continue
		}

		// Data that swings every day must not fill the target. So a shrink replaces the earlier ones from a similar or a smaller size,
		// and those that remain fall by shrinkFactor each. The first always stays: all later data may be that of an app that began anew.
		next := Shrink{Before: line[i-1], After: p}
		for len(open) > 1 && !hasShrunk(open[len(open)-1].Before, next.Before) {
			open = open[:len(open)-1]
		}
		open = append(open, next)
	}
	return open
}

// Shrinkage says how a backup has shrunk sharply, or returns "". An app starts well on emptied data, so its check proves nothing then.
// The comparison is with the backups before a shrink and with the last verified one, since all those after a loss have the same size.
func (h History) Shrinkage(p volume.Point) string {
	earlier := h.Of(p.Names()...).where(func(o volume.Point) bool {
		return lineOf(o) == lineOf(p) && o.Time.Before(p.Time) && o.Missing == 0 && !isAcceptedBetween(o, p)
	})

	// A verification has accepted the size of its backup, so older ones no longer count.
	var references History
	if i := slices.IndexFunc(earlier, func(o volume.Point) bool { return o.Verified != "" }); i >= 0 {
		earlier = earlier[:i+1]
		references = append(references, earlier[i])
	}

	slices.Reverse(earlier)
	for _, s := range shrinksOfLine(append(earlier, p)) {
		references = append(references, s.Before)
	}

	for _, reference := range slices.Backward(references) {
		if hasShrunk(reference, p) {
			was, is := Shrink{reference, p}.Sizes()
			return fmt.Sprintf("it has %s, and %s has %s", printable.Bytes(is), reference, printable.Bytes(was))
		}
	}
	return ""
}
