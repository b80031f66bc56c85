package control_test

import (
	"fmt"
	"testing"

	"skein/manager/api"
)

func TestPlacementPreferences(t *testing.T) {
	f := setup(t)
	for i, tc := range []struct {
		word     string
		warnings int
	}{
		{"node.labels.zone", 0},
		{"engine.labels.zone", 0},
		{"node.id", 0},
		{"node.hostname", 0},
		{"node.label.zone", 1},
	} {
		r, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: fmt.Appendf(nil,
			`{"Name":"s%d","TaskTemplate":{"ContainerSpec":{"Image":"i"},"Placement":{"Preferences":[{"Spread":{"SpreadDescriptor":%q}}]}}}`, i, tc.word)})
		if err != nil || len(r.Warnings) != tc.warnings {
			t.Errorf("%s: %v, %v, want %d warnings", tc.word, r, err, tc.warnings)
		}
	}
}
