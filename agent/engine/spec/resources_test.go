package spec

import (
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestDropV1Settings(t *testing.T) {
	for name, c := range map[string]struct {
		asked    container.Resources
		warnings int
	}{
		"docker's default": {container.Resources{OomKillDisable: new(false)}, 0},
		"swappiness":       {container.Resources{MemorySwappiness: new(int64(0))}, 1},
		"no OOM killer":    {container.Resources{OomKillDisable: new(true)}, 1},
		"both":             {container.Resources{MemorySwappiness: new(int64(0)), OomKillDisable: new(true)}, 2},
	} {
		warnings := dropV1Settings(&c.asked)
		if len(warnings) != c.warnings || c.asked.MemorySwappiness != nil || disablesOOMKiller(&c.asked) {
			t.Errorf("%s: warns %q, and leaves %+v", name, warnings, c.asked)
		}
	}
}
