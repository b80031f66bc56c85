package legacy

import "github.com/moby/moby/api/types/events"

// actorMinor is the first API version whose events name their object under Actor only.
const actorMinor = 52

type event struct {
	Status events.Action `json:"status"`
	ID     string        `json:"id"`
	From   string        `json:"from,omitempty"`
	events.Message
}

// Event returns an event as a client of that version reads it.
func Event(minor int, m events.Message) any {
	switch {
	case minor >= actorMinor:
	case m.Type == events.ContainerEventType:
		return event{m.Action, m.Actor.ID, m.Actor.Attributes["image"], m}
	case m.Type == events.ImageEventType:
		return event{m.Action, m.Actor.ID, "", m}
	}
	return m
}
