package stack

import (
	"bytes"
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
	"skein/manager/api/project"
)

// Text is the Compose files of somebody who has no right to this machine's files and environment.
type Text struct {
	Files     []project.SourceFile
	Variables []string // NAME=VALUE
}

// readsFiles has the keys that make the loader look at files, with what to do instead. See also keptKeys.
var readsFiles = map[string]string{
	"include":               "copy its services here",
	"services.*.extends":    "use a YAML anchor",
	"services.*.label_file": "use labels",
}

// noFolder begins the refusal of a key that needs the project's folder.
const noFolder = "the web UI does not have the project's folder: "

var seccompProfile = regexp.MustCompile(`(?s)^seccomp[=:](.+)`)

// PrepareText is Prepare for a Text. It builds nothing, and needs Options.Record.
func PrepareText(ctx context.Context, cli command.Cli, t Text, o Options) (*Deployment, error) {
	deployed, err := inspectDeployed(ctx, cli.Client(), o)
	if err != nil {
		return nil, err
	}
	source, services, err := t.open(ctx, o.Name, deployed)
	if err != nil {
		return nil, t.explainBlanks(err, orZero(deployed.record))
	}
	o.Build = BuildNone
	d, err := Prepare(ctx, cli, source, o)
	if err != nil {
		return nil, t.explainBlanks(err, orZero(deployed.record))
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
func (t Text) open(ctx context.Context, name string, deployed *deployedApp) (*Source, map[string]any, error) {
	if i := slices.IndexFunc(t.Variables, func(v string) bool { return !strings.Contains(v, "=") }); i >= 0 {
		return nil, nil, fmt.Errorf("variable %.100q has no value: write NAME=VALUE, or remove the line", t.Variables[i])
	}
	if recorded := orZero(deployed.record).Source; recorded != nil {
		// If the recorded files do not load, nothing counts as unchanged, and each key that needs the folder is refused below.
		_, deployed.tree, _ = Text{Files: recorded.Files}.load(ctx, name, deployed)
	}
	s, tree, err := t.load(ctx, name, deployed)
	if err != nil {
		return nil, nil, err
	}
	if notes := append(fileKeys(s.files, tree), deployed.changedKeys(s.files, tree)...); len(notes) > 0 {
		return nil, nil, errors.New(strings.TrimSpace(stackfile.Format(notes)))
	}
	return s, object(tree["services"]), nil
}

// load has the loader itself say which keys there are, after aliases, variables and short forms.
func (t Text) load(ctx context.Context, name string, deployed *deployedApp) (*Source, map[string]any, error) {
	if len(t.Files) == 0 {
		return nil, nil, errors.New("want a Compose file")
	}
	var files []stackfile.File
	for _, file := range t.Files {
		f, err := stackfile.Read(file.Name, strings.NewReader(file.Text))
		if err != nil {
			return nil, nil, err
		}
		documents := yaml.NewDecoder(bytes.NewReader(f.Text))
		if documents.Decode(new(yaml.Node)) != nil || documents.Decode(new(yaml.Node)) != io.EOF {
			return nil, nil, fmt.Errorf("%s: want exactly one YAML document", file.Name)
		}
		f.Alone = true
		files = append(files, f)
	}
	// With vars no .env is read.
	s := &Source{in: Input{Env: t.Variables, Reader: readerCompose}, dir: "/", files: files, located: files, vars: types.Mapping{}, edited: deployed}
	s.useRecord(deployed.record)
	if err := s.recallProfiles(s.app.Record); err != nil {
		return nil, nil, err
	}
	m, err := s.loadModel(ctx, name, false)
	if err != nil {
		return nil, nil, stackfile.Locate(files, err)
	}
	return s, m.tree, nil
}

// withoutFolder keeps the loader from following a key to a file, even a key that a later file takes back. Relative paths stay relative.
func withoutFolder(o *loader.Options) {
	o.SkipInclude = true
	o.SkipExtends = true
	o.ResolvePaths = false
}

// fileKeys refuses the keys that no Text may have.
func fileKeys(files []stackfile.File, tree map[string]any) (notes []stackfile.Note) {
	refuse := func(advice string, at ...string) {
		notes = append(notes, stackfile.At(files, noFolder+advice, at...))
	}
	for pattern, advice := range readsFiles {
		for _, at := range match(tree, strings.Split(pattern, "."), nil) {
			refuse(advice, at...)
		}
	}
	for key, service := range object(tree["services"]) {
		options, _ := object(service)["security_opt"].([]any)
		for _, option := range options {
			if m := seccompProfile.FindStringSubmatch(labelValue(option)); m != nil && m[1] != "unconfined" && m[1] != "builtin" {
				refuse("deploy a seccomp profile from the command line", "services", key, "security_opt")
			}
		}
	}
	for key, volume := range object(tree["volumes"]) {
		if o := object(object(volume)["driver_opts"]); o["o"] == "bind" && !path.IsAbs(labelValue(o["device"])) {
			refuse(insteadOfBind, "volumes", key, "driver_opts")
		}
	}
	return notes
}
