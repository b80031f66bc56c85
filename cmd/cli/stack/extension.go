package stack

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/cronjob"
	"skein/manager/api/route"
)

const (
	// extension is the key of Skein's own settings. Under a service they become labels: {autoscale: {min: 1}} is skein.autoscale.min=1.
	extension = "x-skein"
	// routesExtension carries a service's routes through compose-go's types.
	routesExtension = "x-skein-routes"
)

// allowRoutes adds routes to the keys of a service in compose-go's schema, so that anchors, extends, include and merging work for it too.
var allowRoutes = sync.OnceValue(func() error {
	var root map[string]any
	if err := json.Unmarshal([]byte(schema.Schema), &root); err != nil {
		return err
	}
	object(object(object(root["$defs"])["service"])["properties"])["routes"] = map[string]any{}
	text, err := json.Marshal(root)
	schema.Schema = string(text)
	return err
})

func object(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}

// renameKey is for keys that may be absent.
func renameKey(m map[string]any, from, to string) {
	if value, ok := m[from]; ok {
		m[to] = value
		delete(m, from)
	}
}

// addSettings turns x-skein and routes into labels.
func (c *converter) addSettings(spec *swarm.ServiceSpec) {
	settings, routes := c.Extensions[extension], c.Extensions[routesExtension]
	switch {
	case settings != nil && object(settings) == nil:
		c.refuse("want keys with values, such as \"hook: before\"", extension)
	case routes != nil && object(settings)["routes"] != nil:
		c.refuse("the service has routes under x-skein too: keep one list", "routes")
	default:
		c.addLabels(spec.Labels, "skein", settings, extension)
		c.addLabels(spec.Labels, "skein.routes", routes, "routes")
	}
	if c.Deploy.Mode == "" && cronjob.Is(spec) {
		c.Deploy.Mode = "replicated-job"
		spec.Mode = c.mode()
	}
	if routes != nil || object(settings)["routes"] != nil {
		preferStartFirst(spec)
	}
}

func (c *converter) addLabels(labels map[string]string, label string, value any, path ...string) {
	list, isList := value.([]any)
	switch {
	case (value == nil || isList && len(list) == 0) && !route.IsGate(label): // an empty gate is refused, not left open
	case object(value) != nil:
		for key, member := range sorted(object(value)) {
			c.addLabels(labels, label+"."+key, member, append(slices.Clip(path), key)...)
		}
	case slices.ContainsFunc(list, func(item any) bool { return object(item) != nil }):
		for i, item := range list {
			c.addLabels(labels, label+"."+strconv.Itoa(i), item, append(slices.Clip(path), strconv.Itoa(i))...)
		}
	default:
		if _, twice := labels[label]; twice {
			c.refuse("the label "+label+" is set twice: keep one", path...)
		}
		labels[label] = labelValue(value)
		c.stack.settings[c.Name] = append(c.stack.settings[c.Name], setting{label, append([]string{"services", c.Name}, path...)})
	}
}

func labelValue(value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64)
	case []any:
		var items []string
		for _, item := range value {
			items = append(items, labelValue(item))
		}
		return strings.Join(items, ",")
	}
	return fmt.Sprint(value)
}

// preferStartFirst keeps a web service of one replica answering while it is updated. Two tasks must not write to one volume unasked.
func preferStartFirst(spec *swarm.ServiceSpec) {
	writes := func(m mount.Mount) bool { return !m.ReadOnly && m.Source != "" }
	if spec.Mode.Replicated == nil || orZero(spec.UpdateConfig).Order != "" || slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, writes) {
		return
	}
	for _, u := range []**swarm.UpdateConfig{&spec.UpdateConfig, &spec.RollbackConfig} {
		if *u == nil {
			*u = &swarm.UpdateConfig{Parallelism: 1}
		}
		if (*u).Order == "" {
			(*u).Order = swarm.UpdateOrderStartFirst
		}
	}
}

// setting is a label and the key that it comes from.
type setting struct {
	label string
	path  []string
}

// refusal places an error about a service's spec at the setting that is nearest to the label that it names, if there is one.
func (s *Stack) refusal(service string, err error) stackfile.Note {
	text := strings.TrimPrefix(err.Error(), "invalid service spec: ")
	for label := regexp.MustCompile(`\bskein(\.[\w-]+)+`).FindString(text); strings.Contains(label, "."); label = label[:strings.LastIndexByte(label, '.')] {
		for _, set := range s.settings[service] {
			if strings.HasPrefix(set.label+".", label+".") {
				return stackfile.At(s.files, text, set.path...)
			}
		}
	}
	return stackfile.Refusal(s.files, service, err)
}

// addStackSettings reads the x-skein at the top of the files.
func (s *Stack) addStackSettings(settings any) {
	if settings != nil && object(settings) == nil {
		s.refuse("want the key notify or binds", extension)
	}
	for key, value := range object(settings) {
		if key == bindsKey {
			continue
		}
		if key != "notify" {
			s.refuse("unknown key: a stack has notify and binds, and all others belong under a service", extension, key)
			continue
		}
		urls, isList := value.([]any)
		if !isList {
			urls = []any{value}
		}
		for _, item := range urls {
			if url, ok := item.(string); !ok && item != nil {
				s.refuse("want a URL or a list of them", extension, key)
			} else if url != "" { // empty: from a variable that only CI sets
				s.notify = append(s.notify, url)
			}
		}
	}
}

// strayExtensions lists where x-skein stands and means nothing.
func strayExtensions(value any, path ...string) (found []ignoredKey) {
	list, _ := value.([]any)
	for _, item := range list {
		found = append(found, strayExtensions(item, path...)...)
	}
	for key, member := range object(value) {
		below := append(slices.Clip(path), key)
		if key == extension && len(path) > 0 && (len(path) != 2 || path[0] != "services" && path[0] != "volumes") {
			found = append(found, ignoredKey{below, "it belongs directly under a service or a volume, or at the top of the file"})
		} else if !strings.HasPrefix(key, "x-") {
			found = append(found, strayExtensions(member, below...)...)
		}
	}
	return found
}
