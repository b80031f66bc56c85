// This file checks the labels that configure the parts above services, such as routes and schedules.

// Package check has the checks of a change that look beyond its own fields: labels of features, routes, and what nodes use.
package check

import (
	"errors"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/cronjob"
	"skein/manager/api/hostaddr"
	"skein/manager/api/load"
	"skein/manager/api/preview"
	"skein/manager/api/rollout"
	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/site"
	"skein/manager/api/volume"
)

// serviceRules have what the table of settings cannot say: rules between the labels of a group, and grammars of one feature. Each gets all
// labels of a service that has one of its group.
var serviceRules = []struct {
	group string
	check func(labels map[string]string) error
}{
	{load.LabelAutoscale, errorOf(load.ParseAutoscale)},
	{load.LabelResources, errorOf(load.ParseResources)},
	{route.Label, errorOf(route.Parse)},
	{backup.Label, errorOf(backup.Policies)},
	{volume.LabelStandby, errorOf(volume.StandbyPolicies)},
	{volume.LabelDeclared, errorOf(volume.Declared)},
	{hostaddr.Label, hostaddr.Check},
	{cronjob.Label, errorOf(cronjob.Parse)},
	{rotation.LabelSecrets, rotation.Check},
	{rotation.LabelConfigs, rotation.Check},
	{rollout.LabelCanary, rollout.Check},
	{rollout.LabelBlueGreen, rollout.Check},
}

// clusterGrammars check the values of the cluster's labels that are plain text to the table.
var clusterGrammars = map[string]func(value string) error{
	route.LabelProxies:     errorOf(route.ParseProxies),
	site.LabelPlain:        site.CheckList,
	preview.LabelDomain:    preview.CheckDomain,
	preview.LabelAllow:     errorOf(preview.ParseAllow),
	api.LabelOutboundAllow: errorOf(api.ParseOutboundAllow),
}

func errorOf[In, Out any](parse func(In) (Out, error)) func(In) error {
	return func(in In) error {
		_, err := parse(in)
		return err
	}
}

// Labels returns a *setting.Error for the first of Skein's labels on an object that is unknown or wrong.
func Labels(on setting.Object, labels map[string]string) error {
	if err := setting.Check(on, labels); err != nil {
		return err
	}
	switch on {
	case setting.Service:
		return serviceLabels(labels)
	case setting.Cluster:
		return clusterLabels(labels)
	}
	return nil
}

func serviceLabels(labels map[string]string) error {
	for _, rule := range serviceRules {
		if !setting.HasGroup(labels, rule.group) {
			continue
		}
		err := rule.check(labels)
		if _, namesLabel := errors.AsType[*setting.Error](err); namesLabel {
			return err
		}
		if err != nil {
			return &setting.Error{Label: rule.group, Err: err}
		}
	}
	return nil
}

func clusterLabels(labels map[string]string) error {
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		if check := clusterGrammars[label]; check != nil {
			if err := check(labels[label]); err != nil {
				return setting.BadValue(label, labels[label], err)
			}
		}
	}
	return nil
}
