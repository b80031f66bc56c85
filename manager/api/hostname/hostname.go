// Package hostname makes the stable host names of tasks with volumes. Programs such as RabbitMQ file their data under the host name, and
// start empty under another.
//
// A deploy marks the services that it creates. The dispatcher withholds the mark where two tasks of a slot may run at once, and the node
// gives the name to a task that has a volume.
package hostname

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// Label is the mark. It is a label of the service, which older versions accept and for which they replace no task.
const Label = "io.skein.stack.hostname"

// LabelIfAnonymousData is what nodes get in place of Label if the tasks of a slot overlap unless it has an anonymous volume with data.
// It has the value of Label, and is never stored.
const LabelIfAnonymousData = "io.skein.stack.hostname.if-anonymous-data"

// Values of Label: what tells the tasks of the service apart.
const (
	BySlot = "slot"
	ByNode = "node"
)

// Task is what a name depends on.
type Task struct {
	Service       string // with its stack, as in shop_db
	ServiceLabels map[string]string
	Container     *swarm.ContainerSpec
	Slot          uint64
	NodeID        string

	HasAnonymousData bool // it keeps an anonymous volume that is no cache
}

// Of returns the stable name of a task, "" if it has none. Data is stored under these names, so their form must never change.
func Of(t Task) string {
	mark := t.ServiceLabels[Label]
	if mark == "" && t.HasAnonymousData {
		mark = t.ServiceLabels[LabelIfAnonymousData]
	}
	if mark == "" || t.Container == nil || t.Container.Hostname != "" || usesEngineAPI(t.Container) {
		return ""
	}

	if mark == ByNode || t.Slot == 0 {
		return dnsLabel(t.Service, fmt.Sprintf("%.12s", t.NodeID))
	}
	return dnsLabel(t.Service, strconv.FormatUint(t.Slot, 10))
}

// usesEngineAPI reports whether a container talks to the engine. Such programs take their host name for their container's id.
func usesEngineAPI(c *swarm.ContainerSpec) bool {
	sockets := []string{"docker.sock", "skein.sock"}
	bindsSocket := slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool {
		return slices.Contains(sockets, path.Base(m.Source)) || slices.Contains(sockets, path.Base(m.Target))
	})
	return bindsSocket || slices.ContainsFunc(c.Env, func(variable string) bool { return strings.HasPrefix(variable, "DOCKER_HOST=") })
}

const maxLabel = 63

var (
	// unambiguous matches the names of services that can be read back from a host name: its first hyphen was the only underscore.
	unambiguous = regexp.MustCompile(`^[a-z0-9]+_[a-z0-9-]+$`)
	notInLabel  = regexp.MustCompile(`[^a-z0-9-]`)
)

// dnsLabel joins a service and its replica. A hash keeps services apart whose names would look the same, such as a_b and a-b.
func dnsLabel(service, replica string) string {
	readable := notInLabel.ReplaceAllString(strings.ToLower(service), "-")
	if plain := readable + "-" + replica; len(plain) <= maxLabel && unambiguous.MatchString(service) {
		return plain
	}

	suffix := fmt.Sprintf("-%.4x-%s", sha256.Sum256([]byte(service)), replica)
	return readable[:min(len(readable), maxLabel-len(suffix))] + suffix
}
