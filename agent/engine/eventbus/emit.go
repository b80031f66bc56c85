package eventbus

import (
	"maps"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
)

// EmitContainer publishes a container event with docker's attributes.
func (b *Bus) EmitContainer(r record.Container, action events.Action, extra map[string]string) {
	attrs := maps.Clone(r.Config.Labels)
	if attrs == nil {
		attrs = map[string]string{}
	}
	attrs["image"], attrs["name"] = r.Config.Image, r.Name
	maps.Copy(attrs, extra)
	b.publish(events.Message{Type: events.ContainerEventType, Action: action, Actor: events.Actor{ID: r.ID, Attributes: attrs}})
}

// EmitVolume publishes an event of a volume.
func (b *Bus) EmitVolume(name, driver string, action events.Action) {
	b.publish(events.Message{Type: events.VolumeEventType, Action: action, Actor: events.Actor{ID: name, Attributes: map[string]string{"driver": driver}}})
}

// EmitImage publishes an event of an image.
func (b *Bus) EmitImage(id, name string, action events.Action) {
	b.publish(events.Message{Type: events.ImageEventType, Action: action, Actor: events.Actor{ID: id, Attributes: map[string]string{"name": name}}})
}

// EmitBuilt publishes the events of a build: the image is created, and tagged with each name.
func (b *Bus) EmitBuilt(id string, names []string) {
	b.EmitImage(id, id, events.ActionCreate)
	for _, name := range names {
		if n, err := reference.ParseNormalizedNamed(name); err == nil {
			b.EmitImage(id, reference.FamiliarString(reference.TagNameOnly(n)), events.ActionTag)
		}
	}
}

// EmitNetwork publishes an event of a network.
func (b *Bus) EmitNetwork(l *localnet.Network, action events.Action) {
	b.publish(events.Message{Type: events.NetworkEventType, Action: action, Actor: events.Actor{ID: l.ID, Attributes: map[string]string{"name": l.Name, "type": l.Driver}}})
}

// EmitEndpoint publishes an event of a container's endpoint on a network.
func (b *Bus) EmitEndpoint(l *localnet.Network, containerID string, action events.Action) {
	b.publish(events.Message{Type: events.NetworkEventType, Action: action,
		Actor: events.Actor{ID: l.ID, Attributes: map[string]string{"name": l.Name, "type": l.Driver, "container": containerID}}})
}
