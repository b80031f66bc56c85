package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// A verdict is that of a step or of the whole run.
type verdict string

const (
	passed verdict = "passed"
	failed verdict = "failed"
	// notRun is a step that has no result for these files. One that was interrupted has none.
	notRun verdict = "not run"
	// incomplete is a run in which nothing has failed, but steps are missing.
	incomplete verdict = "incomplete"
)

// result is the last run of a step that came to its end.
type result struct {
	// Fingerprint stands for all that the step depended on.
	Fingerprint string
	Verdict     verdict
	Reason      string `json:",omitempty"`
	Commit      string
	Duration    time.Duration
	// Failures counts the runs with this fingerprint that have failed, so that a second try does not hide the first.
	Failures int `json:",omitempty"`
}

// results are kept beside the release, by the names of the steps.
type results map[string]result

// fingerprint returns a digest of all that a step depends on.
// Only the build depends on the whole source, so a commit that leaves the binary as it is repeats no test.
func fingerprint(st step, src source, built artifacts) string {
	parts := []string{st.command}
	if st.name == buildStep {
		parts = append(parts, src.digest, built.checksums)
	} else {
		parts = append(parts, built.binaryChecksum)
	}
	for _, input := range st.inputs {
		parts = append(parts, input, src.inputDigests[input])
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// current returns a step's result, unless that was for other files or arguments.
func (r results) current(name, fingerprint string) result {
	if last, ok := r[name]; ok && last.Fingerprint == fingerprint {
		return last
	}
	return result{Verdict: notRun}
}

func (r results) record(name string, latest result) {
	latest.Failures = r.current(name, latest.Fingerprint).Failures
	if latest.Verdict == failed {
		latest.Failures++
	}
	r[name] = latest
}

// isDue says whether a step runs now. With -only, the named steps run even if they have passed, and no others.
func isDue(name string, last verdict, only map[string]bool) bool {
	if len(only) > 0 {
		return only[name]
	}
	return last != passed
}

// overallVerdict is "passed" only if every step of the release has passed, whichever were chosen for this run.
func overallVerdict(steps []verdict) verdict {
	overall := passed
	if len(steps) == 0 {
		overall = incomplete
	}
	for _, v := range steps {
		if v == failed {
			return failed
		}
		if v != passed {
			overall = incomplete
		}
	}
	return overall
}

func loadResults(path string) (results, error) {
	loaded := results{}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return loaded, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &loaded); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w: remove it to run all steps again", path, err)
	}
	return loaded, nil
}
