// This file describes a deploy's builds for the stack's record, so that another stack can take their images.

package stack

import (
	"maps"
	"slices"

	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// describeBuilds notes the names and inputs of the builds. It comes after recordValues, which finds the variables of the shell.
func (d *Deployment) describeBuilds(source *Source) {
	if d.stack.source == nil {
		return
	}

	isFromShell := func(name string) bool {
		if source.release != nil {
			return slices.Contains(source.release.ShellVariables, name)
		}
		origin := d.stack.source.Origins[name]
		return origin == project.ValueFromShell || origin == project.ValueForOneDeploy
	}

	values := source.values()
	d.describedBuilds = map[string]project.Build{}
	for key, b := range d.stack.builds {
		described := project.Build{Inputs: project.BuildInputs{
			Args:      describeArgs(b.Args, source.argumentTexts(key), values, isFromShell),
			Target:    b.Target,
			Platforms: slices.Sorted(slices.Values(b.Platforms)),
		}}
		for _, tag := range b.Tags {
			described.Names = append(described.Names, tagged(tag))
		}
		d.describedBuilds[key] = described
	}
}

// argumentTexts returns, as they are written, the build arguments of a service that have variables.
func (s *Source) argumentTexts(service string) map[string]string {
	texts := map[string]string{}
	for _, use := range s.reading.uses {
		isArgument := len(use.path) == 5 && slices.Equal(use.path[:4], []string{"services", service, "build", "args"})
		if isArgument {
			texts[use.path[4]] = use.Text[0]
		}
	}
	return texts
}

// describeArgs takes the values of a build's arguments, the texts that they were made of, and the values of variables.
func describeArgs(args, texts, values map[string]string, isFromShell func(variable string) bool) map[string]project.BuildArg {
	described := map[string]project.BuildArg{}
	for name, value := range args {
		described[name] = project.BuildArg{Digest: digest.FromString(value).Encoded()}
	}

	for name, text := range texts {
		arg := described[name]
		marked := map[string]string{}
		maps.Copy(marked, values)
		for _, variable := range variables.NamesIn(project.Use{Text: []string{text}}) {
			if isFromShell(variable) {
				arg.FromShell = append(arg.FromShell, variable)
				marked[variable] = "\x00" + variable + "\x00" // No value has this byte.
			}
		}

		rest, err := variables.Render(text, marked)
		if err == nil && len(arg.FromShell) > 0 {
			arg.Rest = digest.FromString(rest).Encoded()
			described[name] = arg
		}
	}
	return described
}

// addBuilds gives a project its builds. The lookups that have pinned its services say which images they have made.
func (d *Deployment) addBuilds(p *project.Project) {
	if d.ImagesFrom != "" {
		p.Promotion = &project.Promotion{From: d.release.Deploy, Builds: d.describedBuilds}
		d.stack.source.Commit = d.release.Commit // The checkout has only supplied the Compose files.
		return
	}
	if len(d.describedBuilds) == 0 {
		return
	}

	d.stack.source.Builds = map[string]project.Build{}
	for key, b := range d.describedBuilds {
		lookup, isKnown := d.lookedUp[d.built[b.Names[0]]]
		if !isKnown || lookup.err != nil {
			continue
		}

		found := lookup.found
		b.Image = project.BuiltImage{Digest: found.Descriptor.Digest.String(), MediaType: found.Descriptor.MediaType, Size: found.Descriptor.Size}
		for _, platform := range found.Platforms {
			b.Image.Platforms = append(b.Image.Platforms, platforms.Format(platform))
		}
		d.stack.source.Builds[key] = b
	}
}
