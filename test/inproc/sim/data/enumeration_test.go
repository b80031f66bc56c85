// This file plays every short history of a service: each shape, order and first change, followed by any events at each of a few delays.
// New seeds always find something. This space is finite, so its failures can reach zero and stay there.

package data

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/test/tier"
)

var eventCount = flag.Int("events", 1, "how many events follow the first change in TestEnumeratedHistories")

// printedFailures is how many failing scripts a part prints for each rule. The others are mostly the same story at other delays.
const printedFailures = 2

// The alphabet. A step that means nothing for a shape is left out there: see means.
var (
	enumeratedShapes = []string{replicated, hostPort, onePerNode, withVolume, global, globalHostPort, singleton, replicatedJob, globalJob}
	firstChanges     = []string{good, crashes, crashesLate, tooLarge}

	events = []step{
		{verb: "kill", target: web, value: "0"},
		{verb: "break", target: web, value: "0"},
		{verb: "drain", target: "n0", value: "999"},
		{verb: "cut", target: "n0", value: "999"},
		{verb: "cut", target: "all", value: "25"},
		{verb: "reboot", target: "n0", value: "6"},
		{verb: "leader", target: "away", value: "1"},

		{verb: "scale", target: web, value: "1"},
		{verb: "scale", target: web, value: "3"},
		{verb: "service-rollback", target: web},
		{verb: "deploy", target: web, value: noChange},
		{verb: "deploy", target: web, value: good},
		{verb: "update", target: web, value: good},
		{verb: "update", target: web, value: onlyLabel},
	}

	// After a change, its first task is being prepared, is within its monitor time, and has passed that.
	delays = []time.Duration{300 * time.Millisecond, 3 * time.Second, 9 * time.Second}
)

// means reports whether a step can have an effect on the shape of a script.
func (s script) means(next step) bool {
	return next.verb != "scale" || s.isScalable()
}

// beginnings returns a script for each shape, order and first change.
func beginnings() (list []script) {
	for _, shape := range enumeratedShapes {
		s := script{seed: 1, nodes: 2, replicas: 2, variant: shape}
		orders := []string{"default", "stop-first"}
		if s.isJob() {
			orders = orders[:1] // A job has no rolling update.
		}

		for _, s.order = range orders {
			for _, verb := range []string{"deploy", "update"} {
				for _, change := range firstChanges {
					if first := (step{verb: verb, target: web, value: change}); s.means(first) {
						list = append(list, s.followedBy(first))
					}
				}
			}
		}
	}
	return list
}

func (s script) followedBy(next step) script {
	s.steps = append(slices.Clone(s.steps), next)
	return s
}

// continuations returns each script that begins as s does, and has so many further events.
func (s script) continuations(count int) (list []script) {
	if count == 0 {
		return []script{s}
	}

	for _, next := range events {
		if !s.means(next) {
			continue
		}
		for _, next.after = range delays {
			list = append(list, s.followedBy(next).continuations(count-1)...)
		}
	}
	return list
}

// partName names the subtest that plays the continuations of a beginning, as in "volume/default/deploy-good".
func (s script) partName() string {
	first := s.steps[0]
	return fmt.Sprintf("%s/%s/%s-%s", s.variant, s.order, first.verb, first.value)
}

func TestEnumeratedHistories(t *testing.T) {
	for _, beginning := range beginnings() {
		t.Run(beginning.partName(), func(t *testing.T) {
			t.Parallel()
			playAll(t, tier.SampleRows(t, beginning.continuations(*eventCount)))
		})
	}
}

// playAll plays each script once, and logs how their commands have ended.
func playAll(t *testing.T, scripts []script) {
	counts := map[string]int{}
	failing := map[string]int{}

	for _, s := range scripts {
		broken, _ := s.play(t, "", counts)
		violation := firstUnexpected(t, broken)
		if violation == "" {
			continue
		}

		rule := ruleOf(violation)
		failing[rule]++
		if failing[rule] <= printedFailures {
			t.Errorf("%s\n# %s\n%v", replayAdvice, violation, s)
		}
	}

	var outcomes []string
	for _, verdict := range []string{"succeeded", "failed", "rolled back"} {
		outcomes = append(outcomes, fmt.Sprint(counts[verdict], " ", verdict))
	}
	t.Logf("%d histories, and their verdicts: %s", len(scripts), strings.Join(outcomes, ", "))

	for rule, count := range failing {
		t.Errorf("%d histories break the rule %q", count, rule)
	}
}
