package stack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"go.yaml.in/yaml/v3"

	"skein/cmd/cli/stackfile"
)

// Text is a Compose file from somebody who has no right to this machine's files and environment.
type Text struct {
	Content   string
	Variables []string // NAME=VALUE
}

// readsFiles has the keys that make the loader or this package look at files, with what to do instead.
var readsFiles = map[string]string{
	"include":                  "copy its services here",
	"services.*.extends":       "use a YAML anchor",
	"services.*.env_file":      "use environment, with variables",
	"services.*.label_file":    "use labels",
	"services.*.build":         "name an image",
	"services.*.develop":       "remove it",
	"secrets.*.file":           "add the secret first and declare it external, or use environment",
	"configs.*.file":           "use content",
	extension + "." + bindsKey: "use configs with content",
}

var seccompProfile = regexp.MustCompile(`(?s)^seccomp[=:](.+)`)

// PrepareText is Prepare for a Text.
func PrepareText(ctx context.Context, cli command.Cli, t Text, o Options) (*Deployment, error) {
	source, services, err := t.open(ctx, o.Name)
	if err != nil {
		return nil, err
	}
	d, err := Prepare(ctx, cli, source, o)
	if err != nil {
		return nil, err
	}
	if d.readerOf(o.Name) == readerDocker {
		fmt.Fprintln(cli.Err(), "The stack was read as by docker stack deploy. This file is read as by docker compose, which honours more keys.")
	}
	_, chosen := types.NewMapping(t.Variables)["COMPOSE_PROFILES"] // the shell of an earlier deploy may have had it
	for key, service := range sorted(services) {
		if profiles := object(service)["profiles"]; profiles != nil && !chosen && d.stack.Services[key] == nil && d.Before()[o.Name+"_"+key].ID != "" {
			return nil, fmt.Errorf("%sthe service runs, and would be removed: keep it with the variable COMPOSE_PROFILES=%s, or remove it with COMPOSE_PROFILES=",
				d.stack.place("services", key, "profiles"), labelValue(profiles))
		}
	}
	return d, nil
}

// open returns a source that reads nothing more, and the services of all its profiles.
func (t Text) open(ctx context.Context, name string) (*Source, map[string]any, error) {
	if i := slices.IndexFunc(t.Variables, func(v string) bool { return !strings.Contains(v, "=") }); i >= 0 {
		return nil, nil, fmt.Errorf("variable %.100q has no value: write NAME=VALUE, or remove the line", t.Variables[i])
	}
	f, err := stackfile.Read("compose.yaml", strings.NewReader(t.Content))
	if err != nil {
		return nil, nil, err
	}
	// A second document could take a key back after the loader has followed it.
	if documents := yaml.NewDecoder(strings.NewReader(string(f.Text))); documents.Decode(new(yaml.Node)) != nil || documents.Decode(new(yaml.Node)) != io.EOF {
		return nil, nil, errors.New("compose.yaml: want exactly one YAML document")
	}
	f.Alone = true
	files := []stackfile.File{f}
	// With vars no .env is read, and no bind counts as inside the directory "/".
	s := &Source{in: Input{Env: t.Variables, Reader: readerCompose}, dir: "/", files: files, located: files, vars: types.Mapping{}}
	// The loader itself says which keys there are, after aliases, variables and short forms.
	m, err := s.loadModel(ctx, name, false, func(o *loader.Options) { o.SkipInclude, o.SkipExtends, o.ResolvePaths = true, true, false })
	if err != nil {
		return nil, nil, stackfile.Locate(files, err)
	}
	if notes := fileKeys(files, m.tree); len(notes) > 0 {
		return nil, nil, errors.New(strings.TrimSpace(stackfile.Format(notes)))
	}
	return s, object(m.tree["services"]), nil
}

func fileKeys(files []stackfile.File, tree map[string]any) (notes []stackfile.Note) {
	refuse := func(advice string, at ...string) {
		notes = append(notes, stackfile.At(files, "a file on the page has no other files beside it: "+advice, at...))
	}
	for pattern, advice := range readsFiles {
		for _, at := range match(tree, strings.Split(pattern, "."), nil) {
			refuse(advice, at...)
		}
	}
	const absolute = "use a volume, a config, or an absolute path of the nodes"
	for key, service := range object(tree["services"]) {
		volumes, _ := object(service)["volumes"].([]any)
		for _, v := range volumes {
			if object(v)["type"] == types.VolumeTypeBind && !path.IsAbs(labelValue(object(v)["source"])) {
				refuse(absolute, "services", key, "volumes")
			}
		}
		options, _ := object(service)["security_opt"].([]any)
		for _, option := range options {
			if m := seccompProfile.FindStringSubmatch(labelValue(option)); m != nil && m[1] != "unconfined" && m[1] != "builtin" {
				refuse("deploy a seccomp profile from the command line", "services", key, "security_opt")
			}
		}
	}
	for key, volume := range object(tree["volumes"]) {
		if o := object(object(volume)["driver_opts"]); o["o"] == "bind" && !path.IsAbs(labelValue(o["device"])) {
			refuse(absolute, "volumes", key, "driver_opts")
		}
	}
	return notes
}
