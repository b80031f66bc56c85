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

func TestEncryptionOfANewCluster(t *testing.T) {
	for _, tt := range []struct {
		name, address, label string
		canEncrypt, want     bool
	}{
		{name: "a private address", address: "10.0.0.1", canEncrypt: true, want: true},
		{name: "a public address", address: "203.0.113.1", canEncrypt: true, want: true},
		{name: "the owner chooses plain text", address: "203.0.113.1", label: "off", canEncrypt: true},
		{name: "the node has no WireGuard", address: "10.0.0.1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			asked := InitSpec{UnderlayAddr: tt.address, CanEncrypt: tt.canEncrypt}
			if tt.label != "" {
				asked.Spec.Labels = map[string]string{"skein.encryption": tt.label}
			}

			record, err := asked.cluster()
			if err != nil {
				t.Fatal(err)
			}
			if record.Encrypted != tt.want {
				t.Errorf("encrypted: %t, want %t", record.Encrypted, tt.want)
			}
		})
	}
}
