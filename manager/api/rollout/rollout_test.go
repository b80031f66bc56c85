package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"canary=on": "{false [10 50] 1m0s false 2 0s 0 5m0s}",
		"canary.steps=5%,100 canary.max-errors=.5%": "{false [5 100] 1m0s false 0.5 ",
		"blue-green.keep=1h canary=off":             "{true [100] 1h0m0s",
		"canary=off canary.steps=5":                 "<nil> <nil>",
		"canary=on blue-green=on":                   "exclude each other",
		"canary=10":                                 "on or off",
		"canary.steps=50,10":                        "rising",
		"canary.steps=":                             "rising",
		"canary.max-errors=NaN":                     "0 to 100",
		"canary.interval=30":                        "a duration",
		"canary.keep=1m":                            "unknown",
		"blue-green.steps=10":                       "unknown",
	} {
		labels := map[string]string{}
		for _, l := range strings.Fields(text) {
			key, value, _ := strings.Cut(l, "=")
			labels["skein."+key] = value
		}
		if got := fmt.Sprint(Parse(labels)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestNeedsRouteAndReplicas(t *testing.T) {
	spec := &swarm.ServiceSpec{Mode: swarm.ServiceMode{Global: &swarm.GlobalService{}}}
	spec.Labels = map[string]string{LabelCanary: "on"}
	if Check(spec.Labels) == nil || CheckMode(spec) == nil {
		t.Error("a canary without a route, or of a global service, is accepted")
	}
}
