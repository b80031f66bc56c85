// Package rotation says which version of a secret or config a service's tasks get, and what happens to them when there is a new one.
//
// A service that restarts names its versions in labels, so they are part of its revisions: whatever rolls a spec back brings the content back.
// No label means version 1. Other services follow the current version.
package rotation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"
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

var signals = []string{"HUP", "USR1", "USR2", "WINCH", "ALRM", "INT", "QUIT"}

func label(kind, key string) string { return "skein." + kind + "s." + key }

func versionLabel(kind, name string) string { return label(kind, "version."+name) }

// Check refuses labels of the two groups that are unknown or wrong.
func Check(labels map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		for _, kind := range []string{"secret", "config"} {
			if !strings.HasPrefix(key+".", label(kind, "")) {
				continue
			}
			if problem := check(labels, kind, key); problem != "" {
				return fmt.Errorf("label %.100q=%.100q: %s", key, labels[key], problem)
			}
		}
	}
	return nil
}

func check(labels map[string]string, kind, key string) (problem string) {
	switch value, onChange := labels[key], label(kind, "on-change"); {
	case key == onChange:
		if value != Restart && value != File && value != Signal {
			return "want restart, signal or file"
		}
	case key == label(kind, "signal"):
		if !slices.Contains(signals, strings.TrimPrefix(value, "SIG")) {
			return "want one of " + strings.Join(signals, ", ")
		}
		if labels[onChange] != Signal {
			return "it needs " + onChange + "=signal"
		}
	case strings.HasPrefix(key, versionLabel(kind, "")):
		if n, err := strconv.ParseUint(value, 10, 64); err != nil || n == 0 {
			return "want a number that `skein " + kind + " history` lists"
		}
	default:
		return fmt.Sprintf("unknown: use %s, %s or %s", onChange, label(kind, "signal"), versionLabel(kind, "NAME"))
	}
	return ""
}

// OnChange returns what a new version of a kind, "secret" or "config", does to a service: Restart, NextRun, File, or a signal such as SIGHUP.
func OnChange(spec *swarm.ServiceSpec, kind string) string {
	switch value := spec.Labels[label(kind, "on-change")]; {
	case value == File:
		return File
	case value == Signal:
		return "SIG" + cmp.Or(strings.TrimPrefix(spec.Labels[label(kind, "signal")], "SIG"), "HUP")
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
	n, _ := strconv.ParseUint(spec.Labels[versionLabel(kind, name)], 10, 64)
	return max(n, 1)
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
