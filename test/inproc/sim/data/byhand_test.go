// This file has scripts in which an update by hand has only one right verdict. The judge of judge_test.go allows others where faults meet.

package data

import (
	"testing"

	"skein/test/lib/tier"
)

const lacksJudge defect = "the leader has no judge of updates by hand"

// leftToSkein begins a script whose file names no failure action.
const leftToSkein = "seed 1 nodes 2 replicas 2 order default variant plain\n"

func TestVerdictsOfUpdatesByHand(t *testing.T) {
	for _, c := range []struct {
		name   string
		script string
		want   string
	}{
		{"errors", leftToSkein + "+10s update web errors", "errors rolled back"},
		{"errors under a new leader", leftToSkein + "+10s update web errors\n+3s leader away 7", "errors rolled back"},
		{"errors and a restart", leftToSkein + "+10s update web errors\n+3s service-restart web", "errors rolled back"},
		{"errors and a rotation", leftToSkein + "+10s update web errors\n+3s rotate", "errors failed"},
		{"errors during its deploy", leftToSkein + "+10s deploy web good\n+2s update web errors", "errors rolled back"},
		{"errors during another deploy", leftToSkein + "+10s deploy worker good\n+2s update web errors", "errors rolled back"},
		{"errors, and it is to pause", leftToSkein + "+0s file pause\n+10s update web errors", "errors failed"},
		{"a crash", leftToSkein + "+10s update worker crashes", "crashes rolled back"},
		{"an old task clears the update", twoReplicas + "+40s update web good\n+0s failing web 25", "good succeeded"},
		{"the errors of others", twoReplicas + "+40s update worker good\n+2.2s failing web 25", "good failed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			counts := map[string]int{}
			broken, trace := mustParseScript(t, c.script).play(t, "", counts)

			if broken != nil {
				t.Fatalf("%s\n%s", trace, broken[0])
			}
			if counts[c.want+" by hand"] != 1 {
				t.Errorf("want %q; took place: %v", c.want, counts)
			}
		})
	}
}

func TestPlantedDefectsOfUpdatesByHand(t *testing.T) {
	tier.InCI(t)

	for _, c := range []struct {
		name   string
		script string
		rule   string
	}{
		{"errors succeed", leftToSkein + "+10s update web errors", hasEvidence},
		{"a crash only pauses", leftToSkein + "+10s update web crashes", lastGood},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := mustParseScript(t, c.script)
			if !s.breaks(t, lacksJudge, c.rule) || s.breaks(t, "", c.rule) {
				t.Errorf("want rule %q broken if, and only if, %s", c.rule, lacksJudge)
			}
		})
	}
}
