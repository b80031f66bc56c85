package buildstep

import (
	"regexp"
	"testing"
)

func TestStepsYieldToTheApps(t *testing.T) {
	w := newWorld(t)
	for chosenShares, weight := range map[uint64]string{0: `shares \d <nil>\n128|weight \d <nil>\n21`, 1024: `shares \d <nil>\n1024|weight \d <nil>\n100`} {
		s := w.step("read", "/proc/self/oom_score_adj", "read", "/sys/fs/cgroup/cpu/cpu.shares", "read", "/sys/fs/cgroup/cpu.weight")
		s.Resources.CPUShares = chosenShares
		_, out, err := w.run(s)
		w.must(err)
		if !regexp.MustCompile(`(?s)oom_score_adj \d <nil>\n1000\b.*(` + weight + `)\b`).MatchString(out) {
			t.Errorf("with --cpu-shares %d, want the score 1000 and %s:\n%s", chosenShares, weight, out)
		}
	}
}
