package dependson

import (
	"strings"
	"testing"
)

func TestAll(t *testing.T) {
	graph := Graph{"web": {"db", "api"}, "api": {"db", "cache"}, "hen": {"egg"}, "egg": {"hen"}, "farm": {"hen"}}
	for service, want := range map[string]string{"web": "api cache db", "db": "", "unknown": "", "hen": "", "farm": "egg hen"} {
		if got := strings.Join(graph.All(service), " "); got != want {
			t.Errorf("%s depends on %q, want %q", service, got, want)
		}
	}
}
