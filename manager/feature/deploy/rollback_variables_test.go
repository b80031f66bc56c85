package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/lineage"
	"skein/manager/store"
)

func TestAServiceWithOneVersionReturnsFromItsVariables(t *testing.T) {
	for _, test := range []struct {
		name   string
		script string // steps of play, and "set VALUE"
		want   string // for webHas; empty if there is nothing to return to
		warns  bool
	}{
		{"one change", "set v-2", "a x1 [URL=pg://v-1@db] v-1", true},
		{"only the last change", "set v-2; set v-3", "a x1 [URL=pg://v-2@db] v-2", true},
		{"a second rollback goes further", "set v-2; set v-3; service-rollback", "a x1 [URL=pg://v-1@db] v-1", true},
		{"a second rollback does not undo the first", "set v-2; service-rollback", "", false},
		{"earlier scaling and rotations stay", "scale 2; rotate; set v-2", "a x2 [URL=pg://v-1@db] rotated", true},
		{"later scaling is left to Docker's rollback", "set v-2; scale 2", "", false},
		{"so is a later rotation", "set v-2; rotate", "", false},
		{"an earlier version comes first", "set v-2; update b", "a x1 [URL=pg://v-2@db] v-2", false},
		{"a variable that a rollback has kept", "update b; set v-2; service-rollback", "", false},
		{"a later variable that a rollback has kept", "set v-2; update b; set v-3; service-rollback", "", false},
		{"a change after a rollback", "update b; service-rollback; set v-2", "a x1 [URL=pg://v-1@db] v-1", true},
		{"a rollback has returned to the change", "set v-2; update b; service-rollback", "a x1 [URL=pg://v-1@db] v-1", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(c.fromFiles("a", "v-1"), project.Succeeded)
				for step := range strings.SplitSeq(test.script, "; ") {
					if value, isSet := strings.CutPrefix(step, "set "); isSet {
						c.changeVariables(settingOf("PASS", value))
					} else {
						c.play(step)
					}
				}

				web := c.service("web")
				var target *lineage.RollbackTarget
				c.store.View(func(tx store.ReadTx) { target = lineage.LastGood(tx, web) })
				if (target == nil) != (test.want == "") {
					c.Fatalf("the target is %+v, want %q", target, test.want)
				}
				if target == nil {
					return
				}

				request := &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: endpoint.RollbackLastGood, RollbackTo: target.Revision}
				reply, err := c.control.UpdateService(c.Context(), request)
				c.must(nil, err)
				c.webHas(test.want)

				warnings := strings.Join(reply.Warnings, "\n")
				if strings.Contains(warnings, "PASS") != test.warns || strings.Contains(warnings, "v-") {
					c.Errorf("want no value, and the variable's name: %v; got %q", test.warns, warnings)
				}
			})
		})
	}
}
