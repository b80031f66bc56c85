package legacy

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/system"
)

func TestFieldsByVersion(t *testing.T) {
	for minor, old := range map[int]bool{49: true, 52: false} {
		b, err := json.Marshal(Info(minor, system.Info{}))
		if err != nil || strings.Contains(string(b), `"BridgeNfIptables":false`) != old {
			t.Errorf("info at 1.%d: %s, %v", minor, b, err)
		}
		if h := Containers(minor, []container.Summary{{Health: &container.HealthSummary{}}})[0].Health; (h == nil) != old {
			t.Errorf("health at 1.%d: %v", minor, h)
		}
	}
}
