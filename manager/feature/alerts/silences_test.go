package alerts

import (
	"testing"

	"skein/manager/api/alert"
)

func TestSilenceOfAStackEndsThere(t *testing.T) {
	silence := []alert.Silence{{Object: "shop", Stack: "shop"}}
	for _, tc := range []struct {
		kind, object, stack string
		want                bool
	}{
		{"stack", "shop", "shop", true},
		{"service", "shop_web", "shop", true},
		{"node", "shop", "", false},
		{"volume", "shop", "bank", false},
	} {
		if got := silenced(alert.Alert{ObjectType: tc.kind, Object: tc.object, Stack: tc.stack}, silence); got != tc.want {
			t.Errorf("%+v: silenced is %v", tc, got)
		}
	}
	if silenceID(alert.SilenceRequest{Object: "shop"}) == silenceID(alert.SilenceRequest{Object: "shop", Stack: "shop"}) {
		t.Error("a deployer's silence would replace an admin's")
	}
}
