package eventbus

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/events"

	"skein/agent/api/dockerapi"
)

func filtersOf(text string) dockerapi.Filters {
	f := dockerapi.Filters{}
	for _, kv := range strings.Fields(text) {
		k, v, _ := strings.Cut(kv, ":")
		f[k] = append(f[k], v)
	}
	return f
}

// Compose tells its projects' containers apart by two labels at once.
func TestEventFilters(t *testing.T) {
	m := events.Message{Type: events.ContainerEventType, Action: events.ActionDie, Actor: events.Actor{ID: "0123456789", Attributes: map[string]string{
		"com.docker.compose.project": "b", "com.docker.compose.service": "web", "image": "nginx:1.27", "name": "b-web-1",
	}}}
	for _, tc := range []struct {
		filter string
		want   bool
	}{
		{"label:com.docker.compose.project=b label:com.docker.compose.service=web", true},
		{"label:com.docker.compose.project=a label:com.docker.compose.service=web", false},
		{"label:com.docker.compose.project label:com.docker.compose.oneoff", false},
		{"event:start event:die type:container", true},
		{"image:nginx", true},
		{"image:nginx:1.27", true},
		{"image:nginx:1.26", false},
		{"image:b-web-1", false},
	} {
		if got := eventMatches(m, filtersOf(tc.filter)); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.filter, got, tc.want)
		}
	}
}
