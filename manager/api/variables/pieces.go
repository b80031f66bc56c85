package variables

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// This file says which parts of a spec come from outside the Compose files, so that they can be hidden.

// TemplateOf returns the template of the field that a use feeds. It reports false for a field that stays visible, such as an image or
// a port, and for one that is in no spec. isSet says whether "skein env" has changed a variable, so that it may have had any value.
func TemplateOf(use project.Use, values map[string]string, isSet func(name string) bool) (redact.Template, bool) {
	text := strings.Join(use.Text, " ")

	var place redact.Place
	switch use.Kind {
	case project.UseEnvFile:
		place = redact.Place{Section: redact.InEnv, Service: use.Object, Key: use.Key}
		return redact.Template{Place: place, Pieces: []redact.Piece{{IsOutside: true}}}, true
	case project.UseEnv:
		place = redact.Place{Section: redact.InEnv, Service: use.Object, Key: use.Key}
	case project.UseCommand, project.UseEntrypoint, project.UseHealthcheck:
		place = redact.Place{Section: redact.InCommand}
	case project.UseOther:
		place, text = placeOfOther(use.Key, text)
	case project.UseSecret, project.UseConfig, project.UseBuild:
	}
	if place.Section == "" {
		return redact.Template{}, false
	}
	return redact.Template{Place: place, Pieces: piecesOf(text, values, isSet)}, true
}

// placeOfOther returns the place of a path in the Compose file, and the text of its value. The place is zero if the field stays visible.
func placeOfOther(path, text string) (redact.Place, string) {
	for _, section := range []string{".labels", ".options", ".driver_opts", ".sysctls"} {
		if _, key, isInMapping := strings.Cut(path, section+"."); isInMapping {
			return redact.Place{Section: redact.InPairs, Key: key}, text
		}
		if strings.HasSuffix(path, section) { // a list of KEY=VALUE
			key, value, _ := strings.Cut(text, "=")
			return redact.Place{Section: redact.InPairs, Key: key}, value
		}
	}
	if strings.HasSuffix(path, ".user") {
		return redact.Place{Section: redact.InUser}, text
	}
	return redact.Place{}, text
}

// piecesOf renders a text. A default that the file spells out does not count as outside.
func piecesOf(text string, values map[string]string, isSet func(name string) bool) (pieces []redact.Piece) {
	for _, p := range parse(text) {
		var hasValue, mayHaveAnyValue bool
		for _, reference := range p.references() {
			hasValue = hasValue || values[reference.Name] != ""
			mayHaveAnyValue = mayHaveAnyValue || isSet(reference.Name)
		}

		rendered, err := p.render(values)
		if err != nil || mayHaveAnyValue {
			pieces = append(pieces, redact.Piece{IsOutside: true})
		} else if rendered != "" {
			pieces = append(pieces, redact.Piece{Text: rendered, IsOutside: hasValue})
		}
	}
	return pieces
}

// EnvFileKeys has, by service, the names of the variables that its env files give it.
type EnvFileKeys map[string]map[string]bool

// Add adds those among the uses of a source.
func (k EnvFileKeys) Add(uses []project.Use) {
	for _, use := range uses {
		if use.Kind != project.UseEnvFile {
			continue
		}
		if k[use.Object] == nil {
			k[use.Object] = map[string]bool{}
		}
		k[use.Object][use.Key] = true
	}
}

// ValuesIn returns the variables that a spec has from env files. A source does not record their values.
func (k EnvFileKeys) ValuesIn(spec *swarm.ServiceSpec) map[string]string {
	keys := k[spec.Name]
	if len(keys) == 0 || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}

	values := map[string]string{}
	for _, entry := range spec.TaskTemplate.ContainerSpec.Env {
		if name, value, _ := strings.Cut(entry, "="); keys[name] {
			values[name] = value
		}
	}
	return values
}
