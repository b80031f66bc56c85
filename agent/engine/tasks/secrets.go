package tasks

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/secretfiles"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/runtime/reason"
)

// secretsDir is where secrets are that name no directory.
const secretsDir = "/run/secrets"

// files lists the secrets and configs that are mounted.
func (t *controller) files() []secretfiles.File {
	return slices.DeleteFunc(t.referencedFiles(), isSeed)
}

func isSeed(f secretfiles.File) bool {
	_, _, is := project.ParseSeedTarget(f.Target)
	return is
}

// referencedFiles lists the secrets and configs that the spec asks for. What the managers have not sent yet is an ordinary error when a file is written, to
// be tried again.
func (t *controller) referencedFiles() []secretfiles.File {
	var out []secretfiles.File
	add := func(kind, id, name, dir string, f secretfiles.File) {
		if !path.IsAbs(f.Target) {
			f.Target = path.Join(dir, f.Target)
		}
		f.Name, f.Target = kind+" "+name, path.Clean(f.Target)
		f.Content = func() ([]byte, error) { return t.content(kind, id, name) }
		out = append(out, f)
	}
	for _, r := range t.spec.ContainerSpec.Secrets {
		if f := r.File; f != nil {
			add("secret", r.SecretID, r.SecretName, secretsDir, secretfiles.File{Target: f.Name, UID: f.UID, GID: f.GID, Mode: f.Mode})
		}
	}
	for _, r := range t.spec.ContainerSpec.Configs {
		if f := r.File; f != nil {
			add("config", r.ConfigID, r.ConfigName, "/", secretfiles.File{Target: f.Name, UID: f.UID, GID: f.GID, Mode: f.Mode})
		}
	}
	return out
}

// content is a secret's or config's, its template expanded if it is one.
func (t *controller) content(kind, id, name string) ([]byte, error) {
	data, templated, err := t.raw(kind, id, name)
	if err != nil || !templated {
		return data, err
	}
	x := expander{a: t.a, hostname: t.Hostname, lookup: t.lookup, env: t.spec.ContainerSpec.Env, secret: kind == "secret"}
	text := x.expand(string(data))
	if x.err != nil {
		return nil, reason.Template.Mark(fmt.Errorf("%s %s: %w", kind, name, x.err))
	}
	return []byte(text), nil
}

// lookup is what templates reach: the task's own secrets and configs, by their target.
func (t *controller) lookup(kind, target string) (string, error) {
	c := t.spec.ContainerSpec
	for _, r := range c.Secrets {
		if kind == "secret" && r.File != nil && r.File.Name == target {
			data, _, err := t.raw(kind, r.SecretID, r.SecretName)
			return string(data), err
		}
	}
	for _, r := range c.Configs {
		if kind == "config" && r.File != nil && r.File.Name == target {
			data, _, err := t.raw(kind, r.ConfigID, r.ConfigName)
			return string(data), err
		}
	}
	return "", fmt.Errorf("%s target %s not found", kind, target)
}

// raw is the content as the managers sent it, and whether it is a template.
func (t *controller) raw(kind, id, name string) (data []byte, templated bool, err error) {
	var d *api.DependencyRecord
	if t.dependency != nil {
		d = t.dependency(id)
	}
	if d == nil || d.Kind != kind {
		return nil, false, fmt.Errorf("%s %s: the managers have not sent it to this node yet", kind, name)
	}
	var spec struct{ Templating *swarm.Driver }
	if err := json.Unmarshal(d.SpecJson, &spec); err != nil {
		return nil, false, fmt.Errorf("%s %s: its specification cannot be read: %w", kind, name, err)
	}
	return d.Data, spec.Templating != nil && spec.Templating.Name != "", nil
}
