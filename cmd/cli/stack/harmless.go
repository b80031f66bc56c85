package stack

import (
	"context"
	"slices"

	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
)

// harmlessKey is an ignored key without which an app works the same, so that its user has nothing to decide.
type harmlessKey struct {
	note    stackfile.Note
	section string // services or networks
	owner   string // the key of the service or network
}

var harmlessKeys = map[string][]string{
	"services": {"attach", "container_name", "develop"},
	"networks": {"driver", "driver_opts"},
}

func isHarmless(path []string) bool {
	return len(path) > 2 && slices.Contains(harmlessKeys[path[0]], path[2])
}

// ignoredToShow returns the notes on ignored keys that a deploy prints. --strict refuses all of them, so it names all.
func (d *Deployment) ignoredToShow(ctx context.Context) []stackfile.Note {
	if !d.Brief || d.Strict {
		return d.stack.Ignored
	}
	known := map[stackfile.Note]bool{}
	for _, key := range d.stack.harmless {
		known[key.note] = d.ownerExists(ctx, key)
	}
	return slices.DeleteFunc(slices.Clone(d.stack.Ignored), func(note stackfile.Note) bool { return known[note] })
}

func (d *Deployment) ownerExists(ctx context.Context, key harmlessKey) bool {
	if key.section == "services" {
		return d.Before()[d.Name+"_"+key.owner].ID != ""
	}
	network, isUsed := d.stack.Networks[key.owner]
	if !isUsed {
		return false
	}
	_, err := d.NetworkInspect(ctx, network.Name, client.NetworkInspectOptions{})
	return err == nil
}
