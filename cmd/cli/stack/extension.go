package stack

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/cronjob"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/specdefault"
)

const (
	// extension is the key of Skein's own settings. Under a service they become labels: {autoscale: {min: 1}} is skein.autoscale.min=1.
	extension = "x-skein"
	// settingsRoot is what that key stands for in the names of labels.
	settingsRoot = "skein"
	// routesExtension carries a service's routes through compose-go's types.
	routesExtension = "x-skein-routes"
)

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
		setting.Normalize(setting.Service, spec.Labels) // An alias under deploy.labels must not hide that a setting is given twice.
		c.addLabels(spec.Labels, settingsRoot, settings, extension)
		c.addLabels(spec.Labels, route.Label, routes, "routes")
		foldHeaders(spec.Labels)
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
	noValue := value == nil || isList && len(list) == 0
	noKeys := object(value) != nil && len(object(value)) == 0

	// An empty header is removed from responses. An empty password or allowlist is refused, so that the route is not left open.
	header, isHeader := route.HeaderOf(label)
	emptyCounts := isHeader || route.IsGate(label)

	switch {
	case noKeys, noValue && !emptyCounts:
		if advice := emptyKeyAdvice(label, value); advice != "" {
			c.ignore(advice, path...)
		}
	case object(value) != nil:
		for key, member := range sorted(object(value)) {
			c.addLabels(labels, label+"."+key, member, append(slices.Clip(path), key)...)
		}
	case slices.ContainsFunc(list, func(item any) bool { return object(item) != nil }):
		for i, item := range list {
			c.addLabels(labels, label+"."+strconv.Itoa(i), item, append(slices.Clip(path), strconv.Itoa(i))...)
		}
	default:
		place := append([]string{"services", c.Name}, path...)
		if isHeader {
			c.stack.noteMisreadHeader(header, value, place)
		}
		c.stack.setLabel(c.Name, labels, label, labelValue(value), place)
	}
}

// setLabel gives a service a label in its stored form, and remembers the key that it comes from.
func (s *Stack) setLabel(service string, labels map[string]string, label, value string, path []string) {
	stored := map[string]string{label: value}
	setting.Normalize(setting.Service, stored)
	for label, value := range stored {
		if _, twice := labels[label]; twice {
			s.refuse("the label "+label+" is set twice: keep one", path...)
		}
		labels[label] = value
		s.settings[service] = append(s.settings[service], labelOrigin{label, path})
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

// preferStartFirst keeps a routed service answering while it is updated, also with "stack deploy".
// For the services that it leaves without an order, the planner of "skein deploy" chooses: only that knows which binds are uploaded.
func preferStartFirst(spec *swarm.ServiceSpec) {
	writes := func(m mount.Mount) bool { return !m.ReadOnly && m.Source != "" }
	hasNoOrder := spec.Mode.Replicated != nil && orZero(spec.UpdateConfig).Order == ""
	if hasNoOrder && !slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, writes) {
		specdefault.PreferStartFirst(spec)
	}
}

// labelOrigin is a label and the key that it comes from.
type labelOrigin struct {
	label string
	path  []string
}

// refusal places what the managers have refused of a service. label is the setting or group at fault, if there is one. One that is
// missing is placed at the nearest of its group.
func (s *Stack) refusal(service, why, label string) stackfile.Note {
	text := strings.TrimPrefix(why, "invalid service spec: ")
	for group := label; strings.Contains(group, "."); group = group[:strings.LastIndexByte(group, '.')] {
		for _, origin := range s.settings[service] {
			if setting.InGroup(origin.label, group) {
				return stackfile.At(s.files, text, origin.path...)
			}
		}
		for written := range sorted(orZero(s.Services[service]).Labels) {
			if setting.InGroup(written, group) {
				return stackfile.At(s.files, text, "services", service, "deploy", "labels", written)
			}
		}
	}
	return stackfile.Refusal(s.files, service, errors.New(why))
}

// addStackSettings reads the x-skein at the top of the files.
func (s *Stack) addStackSettings(settings any) {
	if settings != nil && object(settings) == nil {
		s.refuse("want one of the keys "+strings.Join(setting.Keys(setting.File, settingsRoot), ", "), extension)
	}
	for key, value := range object(settings) {
		if key == bindsKey {
			continue
		}
		if key == backupKey {
			s.addStackBackup(value)
			continue
		}
		if key != "notify" {
			s.refuse(setting.Explain(setting.File, setting.Prefix+key), extension, key)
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
