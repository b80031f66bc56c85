package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestAPlanShowsTheFailureActionOfTheFiles(t *testing.T) {
	const key = "update_config.failure_action "
	none := func(*project.Service) {}
	action := func(name string) option { return with(`"UpdateConfig":{"Parallelism":2,"FailureAction":%q}`, name) }

	for _, test := range []struct {
		name          string
		before, after option
		want          []string
	}{
		{name: "a first update_config", before: none, after: action("")},
		{name: "the last update_config goes", before: action(""), after: none},
		{name: "pause stays", before: action("pause"), after: action("pause")},
		{name: "pause is added", before: action(""), after: action("pause"), want: []string{"(none) → pause"}},
		{name: "pause goes with its update_config", before: action("pause"), after: none, want: []string{"pause → (none)"}},
		{name: "continue is removed", before: action("continue"), after: action(""), want: []string{"continue → (none)"}},
		{name: "continue goes with its update_config", before: action("continue"), after: none, want: []string{"continue → (none)"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				withoutConfig := func(s *project.Service) { s.Spec.UpdateConfig = nil }
				c.deploy(shop(app("web", "v1", withoutConfig, test.before)), project.Succeeded)

				var got []string
				var showsImage bool
				for _, change := range c.plan(shop(app("web", "v2", withoutConfig, test.after))).Changes {
					for _, fact := range change.Summary {
						showsImage = showsImage || fact == "image v1 → v2"
						if values, isAction := strings.CutPrefix(fact, key); isAction {
							got = append(got, values)
						}
					}
				}
				if !slices.Equal(got, test.want) {
					t.Errorf("got %q, want %q", got, test.want)
				}
				if !showsImage {
					t.Error("the summary has lost its other facts")
				}
			})
		})
	}
}
