package stack

import (
	"context"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"go.yaml.in/yaml/v3"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file finds the places of the Compose files that variables can feed.

// fileUse is a use with its path in the files.
type fileUse struct {
	project.Use
	path []string
	// namesBuild is set for the image of a service that has a build.
	namesBuild bool
}

func tagsOfBuilds(uses []fileUse) map[string]bool {
	names := map[string]bool{}
	for _, use := range uses {
		if !use.namesBuild {
			continue
		}
		for _, name := range variables.NamesIn(use.Use) {
			names[name] = true
		}
	}
	return names
}

// findUses leaves the Object of secrets and configs empty, since their names may have variables too.
func (s *Source) findUses(ctx context.Context, stack string) []fileUse {
	finder := useFinder{stack: stack}
	tree := s.treeAsWritten(ctx, stack)
	for section, value := range sorted(tree) {
		// What other extensions hold counts where an alias names it.
		if section != "name" && (section == extension || !strings.HasPrefix(section, "x-")) {
			finder.walk(value, section)
		}
	}

	for i, use := range finder.uses {
		if shapeOf(use.path) == "services.*.image" {
			finder.uses[i].namesBuild = object(object(tree["services"])[use.path[1]])["build"] != nil
		}
	}
	return finder.uses
}

// treeAsWritten merges the files without replacing their variables.
func (s *Source) treeAsWritten(ctx context.Context, stack string) map[string]any {
	plain := map[string]any{}
	for _, f := range s.files {
		var tree map[string]any
		_ = yaml.Unmarshal(f.Text, &tree) // The reader will say what is wrong with it.
		mergeTrees(plain, tree)
	}
	if s.isText() {
		return plain
	}
	// Even without interpolation the loader fills in keys that have no value, so it must see no variables.
	withoutVariables := Source{dir: s.dir, files: s.files, vars: map[string]string{}}
	m, err := withoutVariables.loadModel(ctx, stack, true, func(o *loader.Options) { o.SkipValidation, o.ResolvePaths = true, false })
	if err != nil { // The loader cannot follow a path that has a variable, for example.
		return plain
	}
	return m.tree
}

func mergeTrees(into, from map[string]any) {
	for key, value := range from {
		if object(into[key]) != nil && object(value) != nil {
			mergeTrees(object(into[key]), object(value))
		} else {
			into[key] = value
		}
	}
}

type useFinder struct {
	stack string
	uses  []fileUse
}

func (f *useFinder) add(use project.Use, path []string) {
	if use.Kind != project.UseEnv && len(variables.References(use.Text...)) == 0 {
		return
	}
	if path[0] == "services" && len(path) > 1 {
		use.Object = f.stack + "_" + path[1]
	}
	if variables.NeedsFiles(use) {
		use.Key = strings.Join(path, ".")
	}
	f.uses = append(f.uses, fileUse{Use: use, path: slices.Clone(path)})
}

// shapeOf returns a path with * for the name of its service, secret or other object.
func shapeOf(path []string) string {
	if len(path) < 2 {
		return strings.Join(path, ".")
	}
	return strings.Join(slices.Concat([]string{path[0], "*"}, path[2:]), ".")
}

func (f *useFinder) walk(value any, path ...string) {
	text, isText := value.(string)
	switch shapeOf(path) {
	case "services.*.environment":
		f.addPairs(project.UseEnv, value, path)
	case "services.*.build.args":
		f.addPairs(project.UseBuild, value, path)
	case "services.*.command":
		f.add(project.Use{Kind: project.UseCommand, Text: wordsOf(value), Split: isText}, path)
	case "services.*.entrypoint":
		f.add(project.Use{Kind: project.UseEntrypoint, Text: wordsOf(value), Split: isText}, path)
	case "services.*.healthcheck.test":
		if isText {
			value = []any{"CMD-SHELL", text}
		}
		f.add(project.Use{Kind: project.UseHealthcheck, Text: wordsOf(value)}, path)
	case "secrets.*.environment":
		f.add(project.Use{Kind: project.UseSecret, Text: []string{"${" + text + "}"}}, path)
	case "configs.*.environment":
		f.add(project.Use{Kind: project.UseConfig, Text: []string{"${" + text + "}"}}, path)
	case "configs.*.content":
		f.add(project.Use{Kind: project.UseConfig, Text: []string{text}}, path)
	default:
		f.walkOther(value, path)
	}
}

func (f *useFinder) walkOther(value any, path []string) {
	switch value := value.(type) {
	case map[string]any:
		for key, member := range sorted(value) {
			f.walk(member, append(slices.Clip(path), key)...)
		}
	case []any:
		for _, item := range value {
			f.walkOther(item, path)
		}
	case string:
		kind := project.UseOther
		if strings.HasPrefix(shapeOf(path), "services.*.build") {
			kind = project.UseBuild
		}
		f.add(project.Use{Kind: kind, Text: []string{value}}, path)
	}
}

// addPairs takes a mapping, or a list of KEY=VALUE.
func (f *useFinder) addPairs(kind project.UseKind, value any, path []string) {
	pairs := object(value)
	if pairs == nil {
		pairs = map[string]any{}
		for _, entry := range wordsOf(value) {
			key, text, hasValue := strings.Cut(entry, "=")
			switch {
			case strings.Contains(key, "$"):
				f.walkOther(entry, path)
			case hasValue:
				pairs[key] = text
			default:
				pairs[key] = nil
			}
		}
	}
	for key, text := range sorted(pairs) {
		use := project.Use{Kind: kind, Key: key, Text: []string{labelValue(text)}, Bare: text == nil}
		if use.Bare {
			use.Text = []string{"${" + key + "}"}
		}
		f.add(use, append(slices.Clip(path), key))
	}
}

func wordsOf(value any) (words []string) {
	if text, isText := value.(string); isText {
		return []string{text}
	}
	list, _ := value.([]any)
	for _, item := range list {
		words = append(words, labelValue(item))
	}
	return words
}
