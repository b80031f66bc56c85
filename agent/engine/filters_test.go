package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"

	"skein/agent/api/dockerapi"
)

func filtersOf(text string) dockerapi.Filters {
	f := dockerapi.Filters{}
	for _, kv := range strings.Fields(text) {
		k, v, _ := strings.Cut(kv, ":")
		f[k] = append(f[k], v)
	}
	return f
}

func TestListFilters(t *testing.T) {
	b := newBench(t)
	for name, labels := range map[string]map[string]string{
		"data": {"app": "x", "stage": "test"}, "data2": {"app": "x", "stage": "live"}, "old-data": {"app": "y", "stage": "test"},
	} {
		if _, err := b.e.Volumes.VolumeCreate(t.Context(), volume.CreateRequest{Name: name, Labels: labels}); err != nil {
			t.Fatal(err)
		}
		if _, err := b.e.ContainerCreate(t.Context(), name, container.CreateRequest{Config: &container.Config{Image: "busybox", Labels: labels}}, ""); err != nil {
			t.Fatal(err)
		}
	}
	for filter, want := range map[string]string{
		"": "data data2 old-data", "label:app=x": "data data2", "label:app=x label:stage=test": "data", "label:app=x label:none": "",
		"name:data": "data data2 old-data", "name:^data$": "data", "name:^data label:stage=live": "data2", "name:data2 name:^old": "data2 old-data",
	} {
		volumes, err := b.e.Volumes.VolumeList(t.Context(), filtersOf(filter))
		if err != nil {
			t.Fatal(err)
		}
		containers, err := b.e.inspector.ContainerList(t.Context(), dockerapi.ListOptions{All: true, Filters: filtersOf(filter)})
		if err != nil {
			t.Fatal(err)
		}
		var v, c []string
		for _, x := range volumes {
			v = append(v, x.Name)
		}
		for _, x := range containers {
			c = append(c, strings.TrimPrefix(x.Names[0], "/"))
		}
		slices.Sort(v)
		slices.Sort(c)
		if strings.Join(v, " ") != want || strings.Join(c, " ") != want {
			t.Errorf("%q: volumes %v, containers %v, want %s", filter, v, c, want)
		}
	}
}
