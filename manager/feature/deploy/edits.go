// This file keeps what somebody else has edited in a service outside its task template, when the deploy's own changes go back.
// Package revise then decides about the values that outlast every version, so those are no edits here.

package deploy

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/specdefault"
	"skein/manager/control/check"
	"skein/manager/revise"
)

// edit leads from one spec of a service to a later one with the same task template.
type edit struct{ before, after *swarm.ServiceSpec }

// repeatOn returns a copy of an earlier spec that has each value which the edit has set or removed.
func (e edit) repeatOn(earlier *swarm.ServiceSpec) *swarm.ServiceSpec {
	before := revise.WithoutKeptLabels(revise.SettingsOf(e.after).ApplyTo(e.before))
	after := revise.WithoutKeptLabels(e.after)

	spec := *earlier
	spec.Labels = repeatOnLabels(earlier.Labels, before.Labels, after.Labels)
	rotation.Normalize(&spec)
	spec.EndpointSpec = repeatOnEndpoint(earlier.EndpointSpec, before.EndpointSpec, after.EndpointSpec)
	spec.UpdateConfig = repeatOnUpdateConfig(earlier.UpdateConfig, before.UpdateConfig, after.UpdateConfig)
	spec.RollbackConfig = repeatOnUpdateConfig(earlier.RollbackConfig, before.RollbackConfig, after.RollbackConfig)
	if earlier.Mode.ReplicatedJob != nil && fields(before.Mode, after.Mode) != nil {
		spec.Mode = after.Mode // A cron job has its number of tasks there.
	}
	return &spec
}

// repeatOnValue returns after if the edit has changed the value.
func repeatOnValue[V comparable](earlier, before, after V) V {
	if after != before {
		return after
	}
	return earlier
}

func repeatOnMap[K, V comparable](earlier, before, after map[K]V) map[K]V {
	result := map[K]V{}
	maps.Copy(result, earlier)

	for key := range before {
		if _, stays := after[key]; !stays {
			delete(result, key)
		}
	}
	for key, value := range after {
		if old, existed := before[key]; !existed || old != value {
			result[key] = value
		}
	}
	return result
}

// labelKey names a label whatever number its route has. For a label of no single route, route is empty and name is the whole label.
type labelKey struct{ route, name string }

func labelsByRoute(labels map[string]string) map[labelKey]string {
	numbered := route.Number(labels)
	addresses := map[int]string{}
	for _, r := range route.Of(numbered) {
		addresses[numbered.Find(r)] = r.Host + r.Path
	}

	byRoute := map[labelKey]string{}
	for label, value := range numbered {
		key := labelKey{name: label}
		if number, option := route.SplitLabel(label); route.IsLabel(label) && number >= 0 {
			key = labelKey{route: addresses[number], name: option}
		}
		byRoute[key] = value
	}
	return byRoute
}

func hasRoute(labels map[labelKey]string, address string) bool {
	_, has := labels[labelKey{route: address, name: "host"}]
	return has
}

// isAccessLabel reports whether a label is a password, an allowlist or maintenance.
func isAccessLabel(key labelKey) bool {
	label := key.name
	if key.route != "" {
		label = route.Key(0, key.name)
	}
	_, option := route.SplitLabel(label)
	return route.IsGate(label) || route.IsLabel(label) && (option == "maintenance" || option == "maintenance-page")
}

func repeatOnLabels(earlierLabels, beforeLabels, afterLabels map[string]string) map[string]string {
	earlier, before, after := labelsByRoute(earlierLabels), labelsByRoute(beforeLabels), labelsByRoute(afterLabels)

	// A route that the edit has added comes whole, or it might be open.
	isLeftToRevise := func(key labelKey, _ string) bool {
		return isAccessLabel(key) && (key.route == "" || hasRoute(before, key.route))
	}
	maps.DeleteFunc(before, isLeftToRevise)
	maps.DeleteFunc(after, isLeftToRevise)

	merged := repeatOnMap(earlier, before, after)
	maps.DeleteFunc(merged, func(key labelKey, _ string) bool {
		wasAddedByDeploy := hasRoute(before, key.route) && !hasRoute(earlier, key.route)
		wasRemovedByEdit := hasRoute(before, key.route) && !hasRoute(after, key.route)
		return wasAddedByDeploy || wasRemovedByEdit
	})

	// Labels can depend on each other, and nodes ignore a group of them that is wrong.
	labels := spellLabels(merged, earlierLabels)
	if check.Labels(setting.Service, labels) != nil {
		return maps.Clone(earlierLabels)
	}
	return labels
}

// spellLabels is the reverse of labelsByRoute. Routes keep the numbers that they have in earlier, and their spelling if none differs.
func spellLabels(byRoute map[labelKey]string, earlier map[string]string) map[string]string {
	taken := route.Number(earlier)
	numbers := map[string]int{}
	for _, r := range route.Of(taken) {
		numbers[r.Host+r.Path] = taken.Find(r)
	}

	labels := map[string]string{}
	byAddress := func(a, b labelKey) int { return cmp.Compare(a.route, b.route) }
	for _, key := range slices.SortedFunc(maps.Keys(byRoute), byAddress) {
		if key.route == "" {
			labels[key.name] = byRoute[key]
			continue
		}

		if _, hasNumber := numbers[key.route]; !hasNumber {
			numbers[key.route] = taken.Free()
			taken[route.Key(numbers[key.route], "host")] = key.route
		}
		labels[route.Key(numbers[key.route], key.name)] = byRoute[key]
	}

	if maps.Equal(labelsByRoute(routeLabels(labels)), labelsByRoute(routeLabels(earlier))) {
		maps.DeleteFunc(labels, func(label, _ string) bool { return route.IsLabel(label) })
		maps.Copy(labels, routeLabels(earlier))
	}
	return labels
}

func routeLabels(labels map[string]string) map[string]string {
	routes := maps.Clone(labels)
	maps.DeleteFunc(routes, func(label, _ string) bool { return !route.IsLabel(label) })
	return routes
}

// portKey names a published port. One whose number the cluster chooses is known by its target.
type portKey struct {
	protocol          network.IPProtocol
	published, target uint32
}

func keyOfPort(port swarm.PortConfig) portKey {
	key := portKey{protocol: cmp.Or(port.Protocol, network.TCP), published: port.PublishedPort}
	if port.PublishedPort == 0 {
		key.target = port.TargetPort
	}
	return key
}

// withEndpointDefaults returns a copy in which they are spelled out, as some clients do.
func withEndpointDefaults(endpoint *swarm.EndpointSpec) swarm.EndpointSpec {
	full := *cmp.Or(endpoint, &swarm.EndpointSpec{})
	full.Mode = cmp.Or(full.Mode, swarm.ResolutionModeVIP)
	full.Ports = slices.Clone(full.Ports)
	for i, port := range full.Ports {
		full.Ports[i].Protocol = cmp.Or(port.Protocol, network.TCP)
		full.Ports[i].PublishMode = cmp.Or(port.PublishMode, swarm.PortConfigPublishModeIngress)
	}
	return full
}

func portsByKey(endpoint swarm.EndpointSpec) map[portKey]swarm.PortConfig {
	byKey := map[portKey]swarm.PortConfig{}
	for _, port := range endpoint.Ports {
		byKey[keyOfPort(port)] = port
	}
	return byKey
}

func repeatOnEndpoint(earlierSpec, beforeSpec, afterSpec *swarm.EndpointSpec) *swarm.EndpointSpec {
	earlier, before, after := withEndpointDefaults(earlierSpec), withEndpointDefaults(beforeSpec), withEndpointDefaults(afterSpec)
	if before.Mode == after.Mode && maps.Equal(portsByKey(before), portsByKey(after)) {
		return earlierSpec
	}
	// The mode dnsrr allows no ingress port, so ports of one mode cannot be mixed with those of the other.
	if earlier.Mode != after.Mode {
		return afterSpec
	}

	merged := repeatOnMap(portsByKey(earlier), portsByKey(before), portsByKey(after))
	if maps.Equal(merged, portsByKey(earlier)) {
		return earlierSpec
	}

	result := &swarm.EndpointSpec{Mode: after.Mode}
	for _, listed := range slices.Concat(earlier.Ports, after.Ports) {
		if port, isLeft := merged[keyOfPort(listed)]; isLeft {
			result.Ports = append(result.Ports, port)
			delete(merged, keyOfPort(listed))
		}
	}
	return result
}

func repeatOnUpdateConfig(earlierConfig, beforeConfig, afterConfig *swarm.UpdateConfig) *swarm.UpdateConfig {
	earlier, before, after := specdefault.UpdateConfig(earlierConfig), specdefault.UpdateConfig(beforeConfig), specdefault.UpdateConfig(afterConfig)
	merged := swarm.UpdateConfig{
		Parallelism:     repeatOnValue(earlier.Parallelism, before.Parallelism, after.Parallelism),
		Delay:           repeatOnValue(earlier.Delay, before.Delay, after.Delay),
		FailureAction:   repeatOnValue(earlier.FailureAction, before.FailureAction, after.FailureAction),
		Monitor:         repeatOnValue(earlier.Monitor, before.Monitor, after.Monitor),
		MaxFailureRatio: repeatOnValue(earlier.MaxFailureRatio, before.MaxFailureRatio, after.MaxFailureRatio),
		Order:           repeatOnValue(earlier.Order, before.Order, after.Order),
	}
	if merged == earlier {
		return earlierConfig
	}
	return &merged
}
