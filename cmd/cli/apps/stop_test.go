package apps

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestOffAndOnAdvice(t *testing.T) {
	for _, c := range []struct {
		name          string
		stack         bool
		spec, off, on string
	}{
		{"stack", true, `{}`, "stack stop x", "stack start x"},
		{"three replicas", false, `{"Mode":{"Replicated":{"Replicas":3}}}`, "scale x=0", "scale x=3"},
		{"already off", false, `{"Mode":{"Replicated":{"Replicas":0}}}`, "scale x=0", "scale x=1"},
		{"global in a stack", false, `{"Mode":{"Global":{}},"Labels":{"com.docker.stack.namespace":"shop"}}`, "service rm x", "deploy shop"},
		{"global without a stack", false, `{"Mode":{"Global":{}}}`, "service rm x", "service inspect x"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var s swarm.Service
			if err := json.Unmarshal([]byte(c.spec), &s.Spec); err != nil {
				t.Fatal(err)
			}

			got := offAndOnAdvice("x", target{stack: c.stack, services: []swarm.Service{s}})
			if !strings.Contains(got, c.off) || !strings.Contains(got, c.on) {
				t.Errorf("got %q, want the commands %q and %q", got, c.off, c.on)
			}
		})
	}
}
