package variables

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestWriteEnvironment(t *testing.T) {
	tests := []struct {
		name, before, want string
		values             map[string]string
	}{
		{name: "nothing", before: "A=1 B", want: "A=1 B"},
		{name: "a value is replaced", before: "A=1 B", values: map[string]string{"A": "2", "B": ""}, want: "A=2 B="},
		{name: "whole entries are sorted", before: "A=1 C=1", values: map[string]string{"A1": "2", "B": "2"}, want: "A1=2 A=1 B=2 C=1"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			container := &swarm.ContainerSpec{Env: strings.Fields(test.before)}
			WriteEnvironment(&swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: container}}, test.values)
			if !slices.Equal(container.Env, strings.Fields(test.want)) {
				t.Errorf("got %q, want %s", container.Env, test.want)
			}
		})
	}
}
