package load

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestUnreachableTargets(t *testing.T) {
	nodes := []swarm.Resources{{NanoCPUs: 8e9, MemoryBytes: 1 << 30}, {NanoCPUs: 2e9, MemoryBytes: 4 << 30}}
	small := swarm.Limit{NanoCPUs: 5e8, MemoryBytes: 256 << 20}

	for _, c := range []struct {
		name, labels string
		limit        swarm.Limit
		nodes        []swarm.Resources
		want         string
	}{
		{name: "a share", labels: "autoscale.cpu=70% autoscale.memory=90%", limit: small, nodes: nodes},
		{name: "the percent sign is missing", labels: "autoscale.cpu=70", nodes: nodes, want: "the largest node has 8: write a share, such as cpu: 70%"},
		{name: "above the limit", labels: "autoscale.cpu=1", limit: small, nodes: nodes, want: "limit is 0.5"},
		{name: "within the tolerance of the limit", labels: "autoscale.cpu=95%", limit: small, want: "limit is 0.5"},
		{name: "the limit can be raised", labels: "autoscale.cpu=1 resources.mode=auto resources.cpu.max=2", limit: small, nodes: nodes},
		{name: "one node is large enough", labels: "autoscale.cpu=4 autoscale.memory=2G", nodes: nodes},
		{name: "no node is known", labels: "autoscale.cpu=70"},
		{name: "memory above the limit", labels: "autoscale.memory=1G", limit: small, nodes: nodes, want: "limit is 256MiB"},
		{name: "memory above the nodes", labels: "autoscale.memory=70G", nodes: nodes, want: "the largest node has 4GiB"},
		{name: "the number is fixed", labels: "autoscale.cpu=70 autoscale.min=5", nodes: nodes},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{Resources: &swarm.ResourceRequirements{Limits: &c.limit}}}
			spec.Labels = map[string]string{"skein.autoscale.max": "5"}
			for label := range strings.FieldsSeq(c.labels) {
				key, value, _ := strings.Cut(label, "=")
				spec.Labels["skein."+key] = value
			}

			got := strings.Join(UnreachableTargets(spec, c.nodes), "\n")
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
