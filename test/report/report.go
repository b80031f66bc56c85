package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"skein/test/known"
	"skein/test/skip"
	"skein/test/tier"
)

// event is a line of go test -json: see go doc test2json.
type event struct{ Action, Package, Test, Output, Key, Value string }

// omission is a test that did not run.
type omission struct {
	pkg, test, reason string
	lacking           bool // no setup can avoid it
}

type report struct {
	out      io.Writer
	strict   bool  // a skip that setup can avoid is a failure
	noSetup  error // why test/setup cannot do its work here, if so
	verbose  bool
	failFast bool

	progress      progress
	omitted       []omission
	knownFailures []string
	recap         string
}

// read prints the result of each package when that ends.
func (r *report) read(events io.Reader) error {
	running := map[string][]event{}
	for decoder := json.NewDecoder(events); ; {
		var e event
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read the output of go test: %w", err)
		}
		if r.verbose || e.Package == "" { // the compiler's messages have no package
			fmt.Fprint(r.out, e.Output)
		}
		r.progress.note(e)
		if e.Action == "attr" && e.Key == known.Attribute && !slices.Contains(r.knownFailures, e.Value) {
			r.knownFailures = append(r.knownFailures, e.Value)
		}
		running[e.Package] = append(running[e.Package], e)
		if e.Test == "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip") {
			r.end(e, running[e.Package])
			delete(running, e.Package)
		}
	}
}

// end takes all events of a package.
func (r *report) end(last event, events []event) {
	omitted := omissions(last, events)
	r.omitted = append(r.omitted, omitted...)
	r.recap += recapOf(events)
	hasNoTests := last.Action == "skip"
	if r.verbose || hasNoTests {
		return
	}
	fine := map[string]bool{}
	for _, e := range events {
		if e.Test != "" && (e.Action == "pass" || e.Action == "skip") {
			fine[e.Test] = true
		}
	}
	for _, e := range events { // a race that is found after a test has passed is printed under its name
		if e.Output == "WARNING: DATA RACE\n" {
			delete(fine, e.Test)
		}
	}
	var lines []string
	for _, e := range events {
		if e.Output != "" && !fine[e.Test] && !strings.HasPrefix(e.Output, "=== ") {
			lines = append(lines, e.Output)
		}
	}
	switch {
	case last.Action == "fail":
	case slices.ContainsFunc(omitted, r.refuses):
		lines = []string{"FAIL\t" + last.Package + "\t[skipped tests]\n"}
	default:
		lines = lines[max(0, len(lines)-1):]
	}
	fmt.Fprint(r.out, strings.Join(lines, ""))
}

var logged = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// omissions finds the tests of a package that skipped, each with the last thing that it logged. A TestMain that succeeds without running the
// tests skips them all, for the reason that it prints.
func omissions(last event, events []event) (found []omission) {
	reasons, lacking, ran := map[string]string{}, map[string]bool{}, false
	for _, e := range events {
		switch m := logged.FindStringSubmatch(e.Output); {
		case e.Test == "" && e.Output == "PASS\n":
			ran = true
		case e.Test == "" && strings.HasPrefix(e.Output, tier.Notice):
			found = append(found, omission{pkg: e.Package, test: "later tiers", reason: strings.TrimSpace(e.Output)})
		case e.Test == "":
			if reasons[""] == "" {
				reasons[""] = strings.TrimSpace(e.Output)
			}
		case m != nil:
			reasons[e.Test] = m[1]
		case e.Action == "attr" && e.Key == skip.Attribute:
			lacking[e.Test] = true
		case e.Action == "skip":
			found = append(found, omission{e.Package, e.Test, cmp.Or(reasons[e.Test], "no reason given"), lacking[e.Test]})
		}
	}
	if last.Action == "pass" && !ran {
		found = append(found, omission{pkg: last.Package, test: "all tests", reason: reasons[""]})
	}
	return found
}

func (r *report) refuses(o omission) bool { return r.strict && !o.lacking }

// summarize lists what was left out, and fails if any of it should have run.
func (r *report) summarize() error {
	if len(r.knownFailures) > 0 {
		fmt.Fprintf(r.out, "\nKnown failures, which do not fail the run (see docs/reference/limits.md):\n  %s\n", strings.Join(r.knownFailures, "\n  "))
	}
	r.list("Left out:", func(o omission) bool { return !r.refuses(o) })
	if r.noSetup != nil && len(r.omitted) > 0 {
		fmt.Fprintf(r.out, "\nThose tests are left out because %v\n", r.noSetup)
	}
	if r.recap != "" {
		fmt.Fprintf(r.out, "\nLast messages of the failed tests:\n%s", r.recap)
	}
	if !slices.ContainsFunc(r.omitted, r.refuses) {
		return nil
	}
	r.list("Skipped, but must run as root:", r.refuses)
	return errors.New("tests skipped: add what they need to test/setup and test/tier/tier.go, or call skip.Lacking if it cannot be installed")
}

// maxNames keeps the list short without root, when hundreds of tests skip.
const maxNames = 4

// list prints omissions by reason, a line for each package.
func (r *report) list(title string, wanted func(omission) bool) {
	groups := map[omission]map[string][]string{}
	for _, o := range r.omitted {
		if !wanted(o) {
			continue
		}
		key := omission{reason: o.reason, lacking: o.lacking}
		if groups[key] == nil {
			groups[key] = map[string][]string{}
		}
		groups[key][o.pkg] = append(groups[key][o.pkg], o.test)
	}
	if len(groups) > 0 {
		fmt.Fprintf(r.out, "\n%s\n", title)
	}
	for _, key := range slices.SortedFunc(maps.Keys(groups), func(a, b omission) int { return strings.Compare(a.reason, b.reason) }) {
		fmt.Fprintf(r.out, "  %s\n", key.reason)
		for _, pkg := range slices.Sorted(maps.Keys(groups[key])) {
			names, more := groups[key][pkg], ""
			if len(names) > maxNames && !key.lacking {
				names, more = names[:maxNames], fmt.Sprintf(" and %d more", len(names)-maxNames)
			}
			fmt.Fprintf(r.out, "    %s: %s%s\n", pkg, strings.Join(names, ", "), more)
		}
	}
}
