// Package rotation says which version of a secret or config a service's tasks get, and what happens to them when there is a new one.
//
// A service that restarts names its versions in labels, so they are part of its revisions: whatever rolls a spec back brings the content back.
// No label means version 1. Other services follow the current version.
package rotation

import (
	"maps"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

// The groups of labels of a service.
const (
	LabelSecrets = "skein.secrets"
	LabelConfigs = "skein.configs"
)

// The values of the label on-change, and NextRun, which stands for Restart in jobs: writing a job's spec would run it.
const (
	Restart = "restart"
	File    = "file"
	Signal  = "signal"
	NextRun = "next-run"
)

func settingsOf(kind string) *setting.Rotation {
	if kind == "config" {
		return &setting.Configs
	}
	return &setting.Secrets
}

func versionLabel(kind, name string) string { return settingsOf(kind).Version.Label(name) }

// Check refuses labels of the two groups that are unknown or wrong.
func Check(labels map[string]string) error {
	for _, s := range []setting.Rotation{setting.Configs, setting.Secrets} {
		if err := setting.CheckGroup(setting.Service, labels, s.OnChange.Section.Group); err != nil {
			return err
		}
		if s.Signal.Lookup(labels) != nil && s.OnChange.Get(labels) != Signal {
			return setting.Errorf(s.Signal.Name, "it needs %s=signal", s.OnChange.Name)
		}
	}
	return nil
}

// OnChange returns what a new version of a kind, "secret" or "config", does to a service: Restart, NextRun, File, or a signal such as SIGHUP.
func OnChange(spec *swarm.ServiceSpec, kind string) string {
	switch value := settingsOf(kind).OnChange.Get(spec.Labels); {
	case value == File:
		return File
	case value == Signal:
		return "SIG" + settingsOf(kind).Signal.Get(spec.Labels)
	case spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil:
		return NextRun
	}
	return Restart
}

// Version returns the version that a spec gives its tasks; 0: the current one.
func Version(spec *swarm.ServiceSpec, kind, name string) uint64 {
	if OnChange(spec, kind) != Restart {
		return 0
	}
	return settingsOf(kind).Version.GetFor(spec.Labels, name)
}

// NamesVersion reports whether a spec has a label for the version.
func NamesVersion(spec *swarm.ServiceSpec, kind, name string) bool {
	return spec.Labels[versionLabel(kind, name)] != ""
}

// SetVersion names a version in the labels of a service that restarts.
func SetVersion(spec *swarm.ServiceSpec, kind, name string, version uint64) {
	if OnChange(spec, kind) != Restart {
		return
	}
	if spec.Labels == nil {
		spec.Labels = map[string]string{}
	}
	spec.Labels[versionLabel(kind, name)] = strconv.FormatUint(version, 10)
}

// Normalize removes the labels of versions that say nothing, as managers do before they store a spec.
func Normalize(spec *swarm.ServiceSpec) {
	refs := References(spec)
	maps.DeleteFunc(spec.Labels, func(key, _ string) bool {
		return strings.HasPrefix(key, versionLabel("secret", "")) || strings.HasPrefix(key, versionLabel("config", ""))
	})
	for _, r := range refs {
		if r.Version > 1 {
			SetVersion(spec, r.Kind, r.Name, r.Version)
		}
	}
}
