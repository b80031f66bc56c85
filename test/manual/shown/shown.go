// Package shown compares the output that the manual shows with what a command has really printed.
//
// A page may leave lines out. What differs from run to run is compared only by its kind: numbers, durations, sizes, dates, versions, IDs
// and who deployed.
package shown

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Omission is the line by which a page says that it leaves lines out.
const Omission = "..."

const (
	number   = `\d+(?:\.\d+)?`
	duration = `(?:` + number + `(?:ns|µs|ms|s|m|h|d))+\b` +
		`|` + number + ` (?:µs|ms|s|min|h|(?:second|minute|hour|day|week|month)s?)\b` +
		`|(?i:less than a second|about a minute|about an hour)`
	// A build from a clone has the time of its commit after the version.
	version = `\d+\.\d+\.\d+(?:-dev\.\d+)?\b`
	size    = number + ` ?(?:[kKMGT]i?B|B|bytes)\b`
	weekday = `\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)\b`
	month   = `\b(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b`
)

// kinds are tried in this order at each place of a shown line. What the first pattern finds there may be anything that the second allows.
var kinds = []struct {
	inPage *regexp.Regexp
	inRun  string
}{
	{atStart(`\s+`), `\s+`},
	{atStart(`ann@laptop`), `\S+@\S+`},          // whoever runs the test
	{atStart(`71290ab|8cab669`), `[0-9a-f]{7}`}, // commits that the test makes
	{atStart(duration), duration},
	{atStart(size), size},
	{atStart(weekday), weekday},
	{atStart(month), month},
	{atStart(version), version},
	// In the name of a task, the digits after the slot's number begin an ID and are no fraction.
	{atStart(`\d+(?:\.\d+\b)?`), number},
}

var (
	// idCandidate is a word that is an ID if it has a digit. The ID of another run may by chance have none.
	idCandidate  = atStart(`[0-9a-zA-Z]{8,}`)
	letters      = atStart(`\pL+`)
	terminalCode = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)
)

const eraseLine = "\x1b[2K"

func atStart(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)`) }

// Check fails unless the printed text has each shown line, in the same order.
func Check(shown, printed string) error {
	// Docker's progress display moves the cursor, and writes over a line that it has erased.
	printed = strings.ReplaceAll(printed, eraseLine, "\n")
	remaining := strings.FieldsFunc(terminalCode.ReplaceAllString(printed, ""), func(c rune) bool { return c == '\n' || c == '\r' })
	compared := 0
	for line := range strings.Lines(shown) {
		line = strings.TrimSpace(line)
		if line == "" || line == Omission {
			continue
		}
		pattern := patternOf(line)
		for len(remaining) > 0 && !pattern.MatchString(remaining[0]) {
			remaining = remaining[1:]
		}
		if len(remaining) == 0 {
			return fmt.Errorf("the page shows a line that was not printed, or not in that order: %s", line)
		}
		remaining = remaining[1:]
		compared++
	}
	if compared == 0 {
		return errors.New("the page shows no line of the output")
	}
	return nil
}

// patternOf returns what a shown line stands for.
func patternOf(line string) *regexp.Regexp {
	var pattern strings.Builder
	for line != "" {
		text, allowed := nextPart(line)
		pattern.WriteString(`(?:` + allowed + `)`)
		line = line[len(text):]
	}
	return regexp.MustCompile(`^\s*` + pattern.String() + `\s*$`)
}

// nextPart returns the beginning of a line, and the pattern for what a run may print in its place.
func nextPart(line string) (text, allowed string) {
	word := idCandidate.FindString(line)
	if strings.ContainsAny(word, "0123456789") {
		return word, `[0-9a-zA-Z]+`
	}
	for _, kind := range kinds {
		if found := kind.inPage.FindString(line); found != "" {
			return found, kind.inRun
		}
	}
	text = letters.FindString(line)
	if text == "" {
		text = string([]rune(line)[:1])
	}
	return text, regexp.QuoteMeta(text)
}
