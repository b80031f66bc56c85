package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/composekey"
	"skein/manager/api/project"
	"skein/manager/api/route"
)

func TestFoldChosenOrder(t *testing.T) {
	routed := []project.Field{{Path: "Labels." + route.Label, New: "shop.test"}}
	var added, removed []project.Field
	for _, config := range []string{"UpdateConfig.", "RollbackConfig."} {
		for name, value := range chosenConfig {
			added = append(added, project.Field{Path: config + name, New: value})
			removed = append(removed, project.Field{Path: config + name, Old: value})
		}
	}
	delay := []project.Field{{Path: "UpdateConfig.Delay", Old: "5s"}}

	for _, test := range []struct {
		name    string
		fields  []project.Field
		written bool
		facts   int
		says    string
	}{
		{name: "the first route", fields: slices.Concat(routed, added), facts: 2, says: "updates now start the new task first, where possible"},
		{name: "the last route", fields: slices.Concat(routed, removed), facts: 2, says: "updates now stop the old task first"},
		{name: "the files spell out defaults", fields: slices.Concat(routed, added), written: true, facts: 9, says: "update_config.failure_action"},
		{name: "a value of the user goes too", fields: slices.Concat(routed, removed, delay), facts: 6, says: "update_config.delay"},
		{name: "the first change after an upgrade", fields: added, facts: 1, says: "updates now start the new task first, where possible"},
		{name: "a task has written to an anonymous volume", fields: removed, facts: 1, says: "updates now stop the old task first"},
	} {
		t.Run(test.name, func(t *testing.T) {
			change := project.Change{Fields: test.fields}
			for _, f := range test.fields {
				change.Summary = append(change.Summary, composekey.Of(f.Path))
			}
			whole := slices.Clone(change.Summary)

			got := foldChosenOrder(change, test.written, test.written)
			if len(got) != test.facts || !slices.Contains(got, test.says) {
				t.Errorf("got %q, want %d facts with %q", got, test.facts, test.says)
			}
			if !slices.Equal(change.Summary, whole) {
				t.Errorf("the plan itself has changed: %q", change.Summary)
			}
		})
	}
}
