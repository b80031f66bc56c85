package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

const (
	labelProject = "com.docker.compose.project"
	labelService = "com.docker.compose.service"
	// looseStack gets the services that are in none.
	looseStack = "services"
)

// stack is a Swarm stack or a Compose project of the source, and what becomes of it.
type stack struct {
	name  string
	file  object            // the Compose file
	files map[string][]byte // beside it
	notes []string          // what does not fit

	services   []swarm.Service
	containers []string // of a Compose project, that run

	secrets  map[string]string // id by name
	networks []network.Summary // that it shares with others
	images   []string
	volumes  []*volume
}

// volume is a local one that a stack mounts.
type volume struct {
	from, to string   // its names
	users    []string // ids of services; none: it is on the source itself
	host     *host    // that has it; nil: it cannot be carried
}

func newStack(name string) *stack {
	return &stack{name: name, file: object{"name": name}, files: map[string][]byte{}, secrets: map[string]string{}}
}

func (s *stack) note(service, format string, args ...any) {
	if text := service + ": " + fmt.Sprintf(format, args...); !slices.Contains(s.notes, text) {
		s.notes = append(s.notes, text)
	}
}

// key is the name that something of the stack has in its file.
func (s *stack) key(name string) string { return strings.TrimPrefix(name, s.name+"_") }

// declare puts an entry into a section of the file. Keys may have dots.
func (s *stack) declare(section, key string, entry object) {
	if s.file[section] == nil {
		s.file[section] = map[string]any{}
	}
	asObject(s.file[section])[key] = map[string]any(entry)
}

// ownLabels leaves out those that Docker's tools have set.
func ownLabels(v any) map[string]any {
	labels := asObject(v)
	maps.DeleteFunc(labels, func(key string, _ any) bool {
		return strings.HasPrefix(key, "com.docker.stack.") || strings.HasPrefix(key, "com.docker.compose.")
	})
	return labels
}

// attach puts a service on a network.
func (s *stack) attach(service string, to object, n network.Summary, aliases []any) {
	if n.Name == network.NetworkHost || n.Name == network.NetworkNone {
		to.put("network_mode", n.Name)
		return
	}
	if n.Driver != "overlay" && n.Driver != "bridge" || n.Name == network.NetworkBridge {
		s.note(service, "its network %s, of the driver %s, is left out", n.Name, n.Driver)
		return
	}
	key, entry := s.key(n.Name), object{}
	if cmp.Or(n.Labels[api.StackLabel], n.Labels[labelProject]) == s.name {
		entry.put("internal", n.Internal)
		entry.put("attachable", n.Attachable)
		entry.put("enable_ipv6", n.EnableIPv6)
		if _, ok := n.Options["encrypted"]; ok {
			entry.force("driver_opts.encrypted", "")
		}
	} else if key, entry = n.Name, (object{"external": true}); !slices.ContainsFunc(s.networks, func(o network.Summary) bool { return o.ID == n.ID }) {
		s.networks = append(s.networks, n)
	}
	s.declare("networks", key, entry)
	own := object{}
	own.put("aliases", slices.DeleteFunc(aliases, func(a any) bool { return a == service }))
	if to["networks"] == nil {
		to["networks"] = map[string]any{}
	}
	asObject(to["networks"])[key] = map[string]any(own)
}

// mount converts one of the form that services have. name is what a volume is to be called, if not as on the source.
func (s *stack) mount(service, id string, to, m object, name string) {
	out, source := object{}, asText(m.take("Source"))
	m.move(out, "Type=type Target=target ReadOnly=read_only BindOptions.Propagation=bind.propagation VolumeOptions.NoCopy=volume.nocopy "+
		"VolumeOptions.Subpath=volume.subpath TmpfsOptions.SizeBytes=tmpfs.size TmpfsOptions.Mode=tmpfs.mode")
	switch {
	case out["type"] == "bind":
		out.put("source", source)
		s.note(service, "it binds %s of its host, which is not copied: put that on the nodes", source)
	case out["type"] == "cluster":
		s.note(service, "its cluster volume %s is left out: see docs/guides/cluster-volumes.md", source)
		return
	case source != "":
		name = cmp.Or(name, source)
		entry := object{}
		m.move(entry, "VolumeOptions.DriverConfig.Name=driver VolumeOptions.DriverConfig.Options=driver_opts")
		if entry["driver"] == "local" {
			delete(entry, "driver")
		}
		if len(entry) > 0 {
			s.note(service, "the files of volume %s are not copied: it has a driver or options of its own", source)
		} else {
			s.use(source, name, id)
		}
		key := strings.NewReplacer("{", "", "}", "", " ", "").Replace(s.key(name))
		if name != s.name+"_"+key {
			entry.put("name", name)
		}
		s.declare("volumes", key, entry)
		out.put("source", key)
	}
	to.add("volumes", map[string]any(out))
	s.noteRest(service, m.rest("Mounts.", "Mounts.VolumeOptions.Labels Mounts.Consistency"))
}

func (s *stack) use(from, to, service string) {
	i := slices.IndexFunc(s.volumes, func(v *volume) bool { return v.from == from })
	if i < 0 {
		i, s.volumes = len(s.volumes), append(s.volumes, &volume{from: from, to: to})
	}
	if service != "" {
		s.volumes[i].users = append(s.volumes[i].users, service)
	}
}

func (s *stack) noteRest(service string, fields []string) {
	for _, field := range fields {
		s.note(service, "%s is left out", field)
	}
}

func (s *stack) addService(name string, service object) {
	if image := asText(service["image"]); !slices.Contains(s.images, image) {
		s.images = append(s.images, image)
	}
	for _, l := range []any{service["labels"], asObject(service["deploy"])["labels"]} {
		if asObject(l)["traefik.enable"] != nil {
			s.note(name, "Traefik's labels are kept, and need Traefik: routes can take their place later")
		}
	}
	s.declare("services", name, service)
}

func putUlimits(to object, list any) {
	for _, u := range asList(list) {
		u := asObject(u)
		to.force("ulimits."+asText(u["Name"]), map[string]any{"soft": u["Soft"], "hard": u["Hard"]})
	}
}
