package spec

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/reason"
)

// mergeImage fills what the user left out from the image's configuration, as docker does.
func mergeImage(cfg container.Config, img image.Image) (*container.Config, error) {
	ic := img.Config.Config
	cfg.User = cmp.Or(cfg.User, ic.User)
	if len(cfg.Entrypoint) == 0 && len(cfg.Cmd) == 0 {
		cfg.Cmd = ic.Cmd
	}
	if cfg.Entrypoint == nil {
		cfg.Entrypoint = ic.Entrypoint
	} else if len(cfg.Entrypoint) == 1 && cfg.Entrypoint[0] == "" {
		cfg.Entrypoint = nil
	}
	if len(cfg.Entrypoint)+len(cfg.Cmd) == 0 {
		err := errkind.Invalid("no command specified: image %s has neither CMD nor ENTRYPOINT: name a command", cfg.Image)
		return nil, reason.NoCommand.Mark(err)
	}
	cfg.WorkingDir = cmp.Or(cfg.WorkingDir, ic.WorkingDir)
	if cfg.WorkingDir != "" && !path.IsAbs(cfg.WorkingDir) {
		return nil, errkind.Invalid("the working directory '%s' is invalid, it needs to be an absolute path", cfg.WorkingDir)
	}
	if cfg.WorkingDir != "" {
		cfg.WorkingDir = path.Clean(cfg.WorkingDir)
	}
	var err error
	if cfg.Env, err = containerEnv(ic.Env, cfg.Env); err != nil {
		return nil, err
	}
	cfg.Healthcheck = mergeHealth(img.Docker.Healthcheck, cfg.Healthcheck)
	if err := checkHealth(cfg.Healthcheck); err != nil {
		return nil, err
	}
	if len(cfg.Shell) == 0 {
		cfg.Shell = img.Docker.Shell
	}
	cfg.StopSignal = cmp.Or(cfg.StopSignal, ic.StopSignal)
	labels := maps.Clone(ic.Labels)
	if labels == nil {
		labels = map[string]string{}
	}
	maps.Copy(labels, cfg.Labels)
	cfg.Labels = labels
	for v := range ic.Volumes {
		if cfg.Volumes == nil {
			cfg.Volumes = map[string]struct{}{}
		}
		cfg.Volumes[v] = struct{}{}
	}
	for p := range ic.ExposedPorts {
		port, err := network.ParsePort(p)
		if err != nil {
			return nil, errkind.Invalid("image %s exposes the invalid port %q: %v", cfg.Image, p, err)
		}
		if cfg.ExposedPorts == nil {
			cfg.ExposedPorts = network.PortSet{}
		}
		cfg.ExposedPorts[port] = struct{}{}
	}
	if _, err := ParseSignal(cfg.StopSignal); err != nil {
		return nil, err
	}
	return &cfg, nil
}

// mergeHealth fills what the user's health check leaves to the image's.
func mergeHealth(image, user *container.HealthConfig) *container.HealthConfig {
	if image == nil || user == nil {
		return cmp.Or(user, image)
	}
	h := *user
	if len(h.Test) == 0 {
		h.Test = image.Test
	}
	h.Interval, h.Timeout = cmp.Or(h.Interval, image.Interval), cmp.Or(h.Timeout, image.Timeout)
	h.StartPeriod, h.StartInterval = cmp.Or(h.StartPeriod, image.StartPeriod), cmp.Or(h.StartInterval, image.StartInterval)
	h.Retries = cmp.Or(h.Retries, image.Retries)
	return &h
}

// checkHealth refuses intervals that would make the daemon do nothing but probe, also when an image wishes them.
func checkHealth(h *container.HealthConfig) error {
	if h == nil {
		return nil
	}
	for _, d := range []struct {
		name string
		d    time.Duration
	}{{"Interval", h.Interval}, {"Timeout", h.Timeout}, {"StartPeriod", h.StartPeriod}, {"StartInterval", h.StartInterval}} {
		if d.d != 0 && d.d < time.Millisecond {
			return errkind.Invalid("%s in Healthcheck cannot be less than 1ms", d.name)
		}
	}
	if h.Retries < 0 {
		return errkind.Invalid("Retries in Healthcheck cannot be negative")
	}
	return nil
}

// containerEnv is what inspect shows. A name without a value stays in it, as in Docker, and is unset in processes.
func containerEnv(image, user []string) ([]string, error) {
	unset := map[string]bool{}
	for _, kv := range user {
		name, _, hasValue := strings.Cut(kv, "=")
		if name == "" {
			return nil, errkind.Invalid("invalid environment variable: %s", kv)
		}
		if unset[name] = true; hasValue {
			delete(unset, name)
		}
	}
	return append(mergeEnv(image, user), slices.Sorted(maps.Keys(unset))...), nil
}

// mergeEnv appends b's variables to a's, the later replacing the earlier; a bare name removes it.
func mergeEnv(a, b []string) []string {
	out := slices.Clone(a)
	at := make(map[string]int, len(a)+len(b)) // where a name was first; an image's list may be long
	for i, kv := range a {
		k, _, _ := strings.Cut(kv, "=")
		if _, twice := at[k]; !twice {
			at[k] = i
		}
	}
	gone := map[int]bool{}
	for _, kv := range b {
		k, _, hasValue := strings.Cut(kv, "=")
		i, there := at[k]
		switch {
		case hasValue && there:
			out[i] = kv
		case hasValue:
			at[k] = len(out)
			out = append(out, kv)
		case there:
			gone[i] = true
			delete(at, k)
		}
	}
	if len(gone) == 0 {
		return out
	}
	kept := out[:0]
	for i, kv := range out {
		if !gone[i] {
			kept = append(kept, kv)
		}
	}
	return kept
}
