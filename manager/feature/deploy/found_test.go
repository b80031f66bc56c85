package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestChangesOfADeployAreThoseOfItsPlan(t *testing.T) {
	describe := func(changes []project.Change) (lines []string) {
		for _, c := range changes {
			lines = append(lines, fmt.Sprint(c.Kind, " ", c.Name, " ", c.Action, " ", c.Summary))
		}
		slices.Sort(lines)
		return lines
	}

	for _, test := range []struct{ name, earlier, deploy string }{
		{"after a good deploy", "deploy a", "deploy b"},
		{"after one that was rolled back", "deploy a; deploy sick", "deploy b"},
		{"after two that were rolled back", "deploy a; deploy sick; deploy crash", "deploy b"},
		{"after one that failed and stayed", "deploy a; deploy sick failure=pause", "deploy b"},
		{"after one that never came to a service", "deploy a; deploy b db=sick after=db failure=pause", "deploy c"},
		{"after scaling", "deploy a replicas=2; scale 5", "deploy b replicas=3"},
		{"after an update by hand", "deploy a; update b", "deploy c"},
		{"after the services were removed", "deploy a; rm", "deploy b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithRemovals(test.earlier)
				file := scriptedFile(strings.Fields(test.deploy), c.service("web") == nil)
				planned := describe(c.plan(file).Changes)
				d := c.deploy(file, project.Succeeded)

				got := describe(ask[[]project.Change](c, "GET /skein/stacks/{id}/diff", fmt.Sprint("shop?planned=true&to=", d.Revision), nil))
				if !slices.Equal(got, planned) {
					c.Errorf("the plan said %q, and the changes are %q", planned, got)
				}
			})
		})
	}
}

func TestRollbackChoices(t *testing.T) {
	for _, test := range []struct {
		script      string
		wantDefault uint64
		wantGood    []uint64
	}{
		{"deploy a", 0, nil},
		{"deploy a; deploy sick", 0, nil},
		{"deploy a; deploy sick failure=pause", 1, []uint64{1}},
		{"deploy a; deploy sick; deploy b", 1, []uint64{1}},
		{"deploy a failure=rollback; update sick", 0, nil},
		{"deploy a; deploy b failure=rollback; update sick", 2, []uint64{1}},
		{"deploy a; deploy b; rollback", 0, []uint64{2, 1}},
		{"deploy a; deploy sick; rm", 1, []uint64{1}},
		{"deploy a; rm", 1, []uint64{1}},
	} {
		t.Run(test.script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithRemovals(test.script)

				got := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop?rollback=true", nil).Rollback
				if got.Default != test.wantDefault || !slices.Equal(got.Good, test.wantGood) {
					c.Errorf("got %+v, want %d and %v", *got, test.wantDefault, test.wantGood)
				}
			})
		})
	}
}
