package manager

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

func TestTheGraceOfANewCluster(t *testing.T) {
	for _, tt := range []struct {
		name   string
		labels map[string]string
		want   time.Duration
	}{
		{name: "no labels", want: 10 * time.Second},
		{name: "another label", labels: map[string]string{"team": "shop"}, want: 10 * time.Second},
		{name: "its own grace", labels: map[string]string{"skein.node.down-grace": "0s"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			asked := InitSpec{Spec: swarm.Spec{Annotations: swarm.Annotations{Labels: tt.labels}}}
			record, err := asked.cluster()
			if err != nil {
				t.Fatal(err)
			}

			var stored swarm.Spec
			if err := json.Unmarshal(record.SpecJson, &stored); err != nil {
				t.Fatal(err)
			}
			if got := setting.DownGrace.Get(stored.Labels); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
