package stack

import (
	"bytes"
	"context"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"skein/cmd/cli/stackfile"
)

// Config returns the files merged into one; raw leaves the variables in. Files that docker stack deploy takes keep its format, so that it
// takes the result too.
func (s *Source) Config(ctx context.Context, raw bool) ([]byte, error) {
	defer s.logCutValues()

	if s.in.Reader == readerDocker {
		return s.dockerConfig(false, raw)
	}
	if s.in.Reader == "" && !slices.ContainsFunc(s.files, stackfile.File.HasMergeTags) {
		if text, err := s.dockerConfig(true, raw); err == nil {
			return text, nil
		}
	}
	text, err := s.composeConfig(ctx, raw)
	if err != nil && s.in.Reader == "" { // .env may be another program's
		if text, err := s.dockerConfig(false, raw); err == nil {
			return text, nil
		}
	}
	return text, stackfile.Locate(s.located, err)
}

func (s *Source) dockerConfig(dotEnv, raw bool) ([]byte, error) {
	config, _, err := s.loadDocker(dotEnv, raw)
	if err != nil {
		return nil, err
	}
	return toYAML(config)
}

// composeConfig leaves out the names that a project gives to volumes and networks: the stack's name is not known yet.
func (s *Source) composeConfig(ctx context.Context, raw bool) ([]byte, error) {
	m, err := s.loadModel(ctx, "", raw)
	if err != nil {
		return nil, err
	}
	writeScalars(m.tree, s.findScalars(s.files, m.details.Environment, m.tree))
	if raw {
		dropValues(m.tree["secrets"], types.SecretConfigXValue)
		dropValues(m.tree["configs"], "content")
		return toYAML(m.tree)
	}
	m.options.SkipConsistencyCheck = true // it needs those names
	p, err := m.project()
	if err != nil {
		return nil, err
	}
	p.Name = ""
	for key, service := range p.Services {
		// Profiles and label files are applied. A masking hook keeps its profile, or a deploy of this output would run it in production.
		service.LabelFiles = nil
		if !isMaskingHook(service, p.Profiles) {
			service.Profiles = nil
		}
		renameKey(service.Extensions, routesExtension, "routes")
		p.Services[key] = service
	}
	text, err := p.MarshalYAML()
	return bytes.ReplaceAll(text, []byte("$"), []byte("$$")), err
}

// dropValues removes what compose-go has copied from the environment into secrets or configs.
func dropValues(section any, key string) {
	for _, o := range object(section) {
		if object(o)["environment"] != nil {
			delete(object(o), key)
		}
	}
}

func toYAML(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	err := enc.Encode(v)
	return b.Bytes(), err
}
