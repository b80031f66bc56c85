package volumes

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/volume"
)

func TestEvacuation(t *testing.T) {
	bound := []volume.Copy{{Bound: true}}
	onNode := []volume.Volume{
		{Name: "redis", Kind: volume.Unnamed, Copies: []volume.Copy{{MovesAlong: true, Users: []string{"shop_redis"}}}},
		{Name: "named", Kind: volume.Named, Copies: bound},
		{Name: "/folder", Kind: volume.Bind, Folder: true, Copies: bound},
		{Name: "anonymous", Kind: volume.Unnamed, Copies: bound},
		{Name: "taken-along", Kind: volume.Named, Copies: bound},
		{Name: "/outside", Kind: volume.Bind, Copies: bound},
		{Name: "cache", Kind: volume.Unnamed, Copies: []volume.Copy{{}}},
	}

	for _, test := range []struct {
		name             string
		refused, failing string
		force            bool
		wantMoved        []string
		wantError        bool
		wantWarning      string
	}{
		{name: "every kind moves", wantMoved: []string{"named", "/folder", "anonymous", "redis"}},
		{name: "a cache stops nothing", failing: "redis", wantMoved: []string{"named", "/folder", "anonymous"}, wantWarning: "shop_redis loses its keys"},
		{name: "a refusal comes before any move", refused: "anonymous", wantError: true},
		{name: "a folder fails", failing: "/folder", wantMoved: []string{"named"}, wantError: true},
		{name: "force leaves a folder", refused: "/folder", force: true, wantMoved: []string{"named", "anonymous", "redis"}},
		{name: "force leaves no named volume", refused: "named", force: true, wantError: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var moved []string
			manager := func(_ context.Context, _, _ string, body, into any) error {
				switch response := into.(type) {
				case *[]volume.Volume:
					*response = slices.Clone(onNode)
				case *volume.Plan:
					if body.(volume.PlanRequest).Name == test.refused {
						response.Refusal = "no node fits"
					}
				case *volume.Handover:
					name := body.(volume.Request).Name
					if name == test.refused || name == test.failing {
						return errors.New("the move has failed")
					}
					moved = append(moved, name)
					response.Volumes = []string{name, "taken-along"}
				}
				return nil
			}

			var warnings strings.Builder
			err := Evacuation{Ask: manager, Node: "a", Force: test.force, Out: io.Discard, Err: &warnings}.Run(t.Context())
			if (err != nil) != test.wantError || !slices.Equal(moved, test.wantMoved) {
				t.Errorf("moved %q with error %v, want %q and an error: %v", moved, err, test.wantMoved, test.wantError)
			}
			if !strings.Contains(warnings.String(), test.wantWarning) {
				t.Errorf("it warns %q, want %q", warnings.String(), test.wantWarning)
			}
		})
	}
}
