// This file checks the labels that configure the parts above services, such as routes and schedules.

// Package check has the checks of a change that look beyond its own fields: labels of features, routes, and what nodes use.
package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/backup"
	"skein/manager/api/cronjob"
	"skein/manager/api/hostaddr"
	"skein/manager/api/load"
	"skein/manager/api/memberset"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// group is a label, and all that begin with its name and a dot.
type group struct {
	name string
	on   string // the kind of object
	// check gets all labels of an object that has one of the group. It refuses those of the group that it does not know.
	check func(labels map[string]string) error
}

var groups = []group{
	{alert.LabelDisk, "cluster", single(alert.LabelDisk, func(v string) error { _, err := alert.DiskPercent(v); return err })},
	{load.LabelAutoscale, "service", func(l map[string]string) error { _, err := load.ParseAutoscale(l); return err }},
	{load.LabelResources, "service", func(l map[string]string) error { _, err := load.ParseResources(l); return err }},
	{route.Label, "service", func(l map[string]string) error { _, err := route.Parse(l); return err }},
	{route.LabelNodes, "node", single(route.LabelNodes, onOrOff)},
	{route.LabelNodes, "cluster", single(route.LabelNodes, onOrOff)},
	{route.LabelProxies, "cluster", single(route.LabelProxies, func(v string) error { _, err := route.ParseProxies(v); return err })},
	{backup.Label, "service", func(l map[string]string) error { _, err := backup.Policies(l); return err }},
	{volume.LabelStandby, "service", func(l map[string]string) error { _, err := volume.StandbyPolicies(l); return err }},
	{volume.LabelDeclared, "service", func(l map[string]string) error { _, err := volume.Declared(l); return err }},
	{hostaddr.Label, "service", hostaddr.Check},
	{cronjob.Label, "service", func(labels map[string]string) error { _, err := cronjob.Parse(labels); return err }},
	{rotation.LabelSecrets, "service", rotation.Check},
	{rotation.LabelConfigs, "service", rotation.Check},
	{rollout.LabelCanary, "service", rollout.Check},
	{rollout.LabelBlueGreen, "service", rollout.Check},
	{rollout.LabelCompareAnswers, "service", single(rollout.LabelCompareAnswers, onOrOff)},
	{api.LabelFreeze, "service", single(api.LabelFreeze, onOrOff)},
	{api.LabelFreeze, "cluster", single(api.LabelFreeze, onOrOff)},
	{memberset.Label, "service", single(memberset.Label, setName)},
	{memberset.LabelForceDrain, "node", single(memberset.LabelForceDrain, onOrOff)},
	{project.LabelHook, "service", single(project.LabelHook, project.CheckHook)},
	{preview.LabelDomain, "cluster", single(preview.LabelDomain, preview.CheckDomain)},
	{preview.LabelAllow, "cluster", single(preview.LabelAllow, func(v string) error { _, err := preview.ParseAllow(v); return err })},
	{api.LabelOutboundAllow, "cluster", single(api.LabelOutboundAllow, func(v string) error { _, err := api.ParseOutboundAllow(v); return err })},
}

func (g group) has(key string) bool { return key == g.name || strings.HasPrefix(key, g.name+".") }

// single checks a group of one label.
func single(name string, check func(value string) error) func(map[string]string) error {
	return func(labels map[string]string) error {
		for key := range labels {
			if strings.HasPrefix(key, name+".") {
				return fmt.Errorf("label %.100q is unknown: use %s", key, name)
			}
		}
		if err := check(labels[name]); err != nil {
			return fmt.Errorf("label %s=%.100q: %w", name, labels[name], err)
		}
		return nil
	}
}

func onOrOff(v string) error {
	if v != "on" && v != "off" {
		return errkind.Invalid("want on or off")
	}
	return nil
}

// Has reports whether Check decides about a label of a kind of object.
func Has(kind, key string) bool {
	return slices.ContainsFunc(groups, func(g group) bool { return g.on == kind && g.has(key) })
}

// Names lists the groups of labels of a kind of object.
func Names(kind string) (names []string) {
	for _, g := range groups {
		if g.on == kind {
			names = append(names, g.name)
		}
	}
	return names
}

// Check returns an error of the kind "invalid" for a label that is wrong.
func Check(kind string, labels map[string]string) error {
	keys := slices.Collect(maps.Keys(labels))
	for _, g := range groups {
		if g.on != kind || !slices.ContainsFunc(keys, g.has) {
			continue
		}
		if err := g.check(labels); err != nil {
			return errkind.Invalid("%v", err)
		}
	}
	return nil
}

// LabelLevel refuses these labels while an older manager may lead, which would ignore them.
func LabelLevel(kind string, labels map[string]string, level uint32) error {
	for key := range labels {
		needed := uint32(api.LevelDeploys)
		protectsVolume := strings.HasPrefix(key, backup.Label+".") || strings.HasPrefix(key, volume.LabelStandby+".")
		if route.NeedsGates(key) || protectsVolume ||
			kind == "cluster" && slices.Contains([]string{route.LabelProxies, preview.LabelDomain, preview.LabelAllow}, key) {
			needed = api.LevelGates
		}
		// An older manager would take a template for the name of a volume. After a key that it does not know, it would read no policy at all.
		if protectsVolume && (volume.IsTemplate(key) || strings.HasSuffix(key, "."+volume.KeyEnabled)) {
			needed = api.LevelRollouts
		}
		if key == memberset.Label {
			needed = api.LevelRollouts
		}
		if level < needed && Has(kind, key) {
			return api.LevelTooLow("label %.100q needs feature level %d, the cluster has %d", key, needed, level)
		}
	}
	return nil
}

// ClusterVolumeLevel refuses cluster volumes and their drivers while an older manager may lead, which would place their tasks anywhere.
func ClusterVolumeLevel(spec *swarm.ServiceSpec, level uint32) error {
	if level < api.LevelGates && volume.NeedsCSI(spec.TaskTemplate.ContainerSpec) {
		return api.LevelTooLow("service %s: cluster volumes and their drivers need feature level %d, the cluster has %d", spec.Name, api.LevelGates, level)
	}
	// An older manager would ignore this label, and refuse every later update of the service.
	if level < api.LevelRollouts && volume.DriverOf(spec.TaskTemplate.ContainerSpec).Fence != "" {
		return api.LevelTooLow("service %s: label %s needs feature level %d, the cluster has %d", spec.Name, volume.LabelDriverFence, api.LevelRollouts, level)
	}
	return nil
}
