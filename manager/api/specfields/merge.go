package specfields

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/jsondiff"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
)

// Merge returns a shallow copy of base with the edit that leads from before to after, in labels, ports and update settings.
// Edits of a label for which isExempt is true are left out, but a route that the edit has added comes whole.
func Merge(base, before, after *swarm.ServiceSpec, isExempt func(label string) bool) *swarm.ServiceSpec {
	merged := *base
	merged.Labels = mergeLabels(base.Labels, before.Labels, after.Labels, isExempt)
	merged.EndpointSpec = mergeEndpoints(base.EndpointSpec, before.EndpointSpec, after.EndpointSpec)
	merged.UpdateConfig = mergeUpdateConfigs(base.UpdateConfig, before.UpdateConfig, after.UpdateConfig)
	merged.RollbackConfig = mergeUpdateConfigs(base.RollbackConfig, before.RollbackConfig, after.RollbackConfig)
	return &merged
}

// mergeValues returns a copy of base that has each value which the edit has set or removed.
func mergeValues[V comparable](base, before, after map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, base)
	for key := range before {
		if _, stays := after[key]; !stays {
			delete(merged, key)
		}
	}
	for key, value := range after {
		if old, existed := before[key]; !existed || old != value {
			merged[key] = value
		}
	}
	return merged
}

// mergeEntries repeats edits on the entries of base, which it changes. New entries come last.
func mergeEntries(base []*entry, edits []pair) []*entry {
	var edited []*entry
	for _, edit := range edits {
		edited = append(edited, edit.oldest())
	}
	inBase := match(base, edited)

	for i, edit := range edits {
		target := inBase[i].before
		was := cmp.Or(edit.before, &entry{}).options
		isGroupOfLabels := edited[i].kind == Route || edited[i].kind == Window

		switch {
		case edit.after == nil:
			base = slices.DeleteFunc(base, func(e *entry) bool { return e == target })
		case target != nil:
			target.options = mergeValues(target.options, was, edit.after.options)
		case edit.before != nil && isGroupOfLabels: // New options do not bring a route that base lacks.
		case !maps.Equal(was, edit.after.options):
			edit.after.position = freePosition(base, edit.after.kind)
			base = append(base, edit.after)
		}
	}
	return base
}

// label returns the label that holds an option of an entry.
func (e *entry) label(option string) string {
	return strings.TrimPrefix(e.path(), labelsPath) + option
}

func mergeLabels(base, before, after map[string]string, isExempt func(string) bool) map[string]string {
	entriesOf := func(labels map[string]string) []*entry {
		all := AsWritten(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: labels}}, jsondiff.Literal).entries
		return slices.DeleteFunc(all, func(e *entry) bool { return !strings.HasPrefix(e.path(), labelsPath) })
	}

	edits := match(entriesOf(before), entriesOf(after))
	edits = slices.DeleteFunc(edits, func(edit pair) bool { return isExempt(edit.newest().label("")) })
	for _, edit := range edits {
		if edit.before != nil && edit.after != nil {
			isExemptOption := func(option, _ string) bool { return isExempt(edit.after.label(option)) }
			maps.DeleteFunc(edit.before.options, isExemptOption)
			maps.DeleteFunc(edit.after.options, isExemptOption)
		}
	}

	merged := map[string]string{}
	for _, e := range mergeEntries(entriesOf(base), edits) {
		for option, value := range e.options {
			merged[e.label(option)] = value
		}
	}

	// Routes keep their spelling unless one of them has changed.
	if numbered := numberRoutes(base); maps.Equal(routeLabels(merged), routeLabels(numbered)) {
		return mergeValues(base, numbered, merged)
	}
	return merged
}

func routeLabels(labels map[string]string) map[string]string {
	routes := maps.Clone(labels)
	maps.DeleteFunc(routes, func(label, _ string) bool { return !route.IsLabel(label) })
	return routes
}

func mergeEndpoints(baseSpec, beforeSpec, afterSpec *swarm.EndpointSpec) *swarm.EndpointSpec {
	base, before, after := fullEndpoint(baseSpec), fullEndpoint(beforeSpec), fullEndpoint(afterSpec)
	portsOf := func(endpoint *swarm.EndpointSpec) []*entry {
		all := AsWritten(&swarm.ServiceSpec{EndpointSpec: endpoint}, jsondiff.Literal).entries
		ports := slices.DeleteFunc(all, func(e *entry) bool { return e.kind != Port })
		for i, e := range ports { // A port is one value, and one whose number the cluster chooses replaces no other.
			e.name += "/" + e.options[".PublishedPort"]
			e.options = options{"": string(encode(endpoint.Ports[i]))}
		}
		return ports
	}

	edits := match(portsOf(before), portsOf(after))
	changesPort := func(edit pair) bool { return len(edit.changes("")) > 0 }
	if before.Mode == after.Mode && !slices.ContainsFunc(edits, changesPort) {
		return baseSpec
	}
	// The mode dnsrr allows no ingress port, so ports of one mode cannot be mixed with those of the other.
	if base.Mode != after.Mode {
		return afterSpec
	}

	merged := &swarm.EndpointSpec{Mode: after.Mode}
	for _, e := range mergeEntries(portsOf(base), edits) {
		merged.Ports = append(merged.Ports, decode[swarm.PortConfig]([]byte(e.options[""])))
	}
	if slices.Equal(merged.Ports, base.Ports) {
		return baseSpec
	}
	return merged
}

func mergeUpdateConfigs(baseConfig, beforeConfig, afterConfig *swarm.UpdateConfig) *swarm.UpdateConfig {
	base, before, after := specdefault.UpdateConfig(baseConfig), specdefault.UpdateConfig(beforeConfig), specdefault.UpdateConfig(afterConfig)
	valuesOf := func(config swarm.UpdateConfig) map[string]any { return decode[map[string]any](encode(config)) }

	merged := decode[swarm.UpdateConfig](encode(mergeValues(valuesOf(base), valuesOf(before), valuesOf(after))))
	if merged == base {
		return baseConfig
	}
	return &merged
}
