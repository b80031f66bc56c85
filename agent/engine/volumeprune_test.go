package engine

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/volume"

	"skein/agent/api/dockerapi"
	"skein/agent/volumes"
)

func TestPruneListsFirstAndKeepsSpares(t *testing.T) {
	b := newBench(t)
	spares := []volumes.Volume{
		{Name: "pg.before-20300101-120000"},
		{Name: "pg.standby-20300101-120000-2"},
		{Name: "failed-over", ID: "id", Generation: 0},
	}
	for _, v := range append(spares, volumes.Volume{Name: "unused"}) {
		staged, err := b.e.volumes.Stage(v, func(dir string) error { return os.Mkdir(volumes.DataIn(dir), 0o700) })
		if err != nil {
			t.Fatal(err)
		}
		if err := staged.Publish(); err != nil {
			t.Fatal(err)
		}
	}
	handler := dockerapi.New(dockerapi.Config{Volumes: b.e.Volumes})
	for _, step := range []struct {
		filters string
		left    int
	}{
		{`{"all":["true"],"skein.dry-run":["true"]}`, len(spares) + 1},
		{`{"all":["true"]}`, len(spares)},
	} {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/volumes/prune?filters="+url.QueryEscape(step.filters), nil))
		var report volume.PruneReport
		if err := json.Unmarshal(answer.Body.Bytes(), &report); err != nil || !slices.Equal(report.VolumesDeleted, []string{"unused"}) {
			t.Errorf("%s: got %s, %v", step.filters, answer.Body, err)
		}
		if left := b.e.volumes.List(); len(left) != step.left {
			t.Errorf("%s: %v are left, want %d", step.filters, left, step.left)
		}
	}
	for _, v := range spares {
		if err := b.e.Volumes.VolumeRemove(t.Context(), v.Name, false); err != nil {
			t.Errorf("remove by name: %v", err)
		}
	}
}
