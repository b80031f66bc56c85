package eventbus

import (
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/events"

	"skein/agent/api/dockerapi"
)

func eventMatches(m events.Message, f dockerapi.Filters) bool {
	for key, want := range f {
		ok := key == "label" && f.MatchLabels(m.Actor.Attributes)
		for _, w := range want {
			switch key {
			case "type":
				ok = ok || string(m.Type) == w
			case "event":
				ok = ok || string(m.Action) == w || strings.HasPrefix(string(m.Action), w+":") // "exec_create" matches "exec_create: sh"
			case "container":
				ok = ok || m.Type == events.ContainerEventType && (m.Actor.ID == w || m.Actor.Attributes["name"] == w || len(w) >= 4 && strings.HasPrefix(m.Actor.ID, w))
			case "image":
				ok = ok || imageMatches(m, w)
			case "network":
				ok = ok || m.Type == events.NetworkEventType && (m.Actor.ID == w || m.Actor.Attributes["name"] == w)
			case "service", "node", "secret", "config", "volume", "daemon":
				ok = ok || string(m.Type) == key && (m.Actor.ID == w || m.Actor.Attributes["name"] == w)
			case "scope":
				ok = ok || m.Scope == w
			}
		}
		if !ok {
			return false
		}
	}
	return true
}

// imageMatches reports whether an event is of an image or of a container made from it. A name without a tag stands for all tags.
func imageMatches(m events.Message, want string) bool {
	name := m.Actor.Attributes["image"]
	if m.Type == events.ImageEventType {
		name = m.Actor.Attributes["name"]
	}
	if m.Actor.ID == want || name == want {
		return true
	}
	ref, err := reference.ParseNormalizedNamed(name)
	return err == nil && reference.FamiliarName(ref) == want
}
