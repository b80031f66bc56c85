package stack

import (
	"slices"
	"testing"
)

func TestReplicasShareTheirContainerName(t *testing.T) {
	for _, test := range []struct{ name, keys string }{
		{name: "replicas", keys: "deploy: {replicas: 5}"},
		{name: "scale", keys: "scale: 5"},
	} {
		t.Run(test.name, func(t *testing.T) {
			source := withNetworks(t, "container_name: cloud, "+test.keys)

			stack, err := source.ReadCompose(t.Context(), "shop")
			if err != nil {
				t.Fatal(err)
			}

			spec := stack.Services["app"]
			if *spec.Mode.Replicated.Replicas != 5 || !slices.Contains(spec.TaskTemplate.Networks[0].Aliases, "cloud") {
				t.Errorf("%d replicas on %v", *spec.Mode.Replicated.Replicas, spec.TaskTemplate.Networks)
			}
		})
	}
}
