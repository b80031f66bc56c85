// This file finds settings that are misspelled or stand in the wrong place, and so do nothing. Releases accepted such files, so they
// count as ignored keys, which only --strict refuses.

package stack

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/spelling"
)

// strayExtensions lists where x-skein is misspelled, or stands and means nothing.
func strayExtensions(value any, path ...string) (found []ignoredKey) {
	list, _ := value.([]any)
	for _, item := range list {
		found = append(found, strayExtensions(item, path...)...)
	}
	belowServiceOrVolume := len(path) == 2 && (path[0] == "services" || path[0] == "volumes")
	for key, member := range object(value) {
		below := append(slices.Clip(path), key)
		switch {
		case key == extension && len(path) > 0 && !belowServiceOrVolume:
			found = append(found, ignoredKey{path: below, advice: "it belongs directly under a service or a volume, or at the top of the file"})
		case !strings.HasPrefix(key, "x-"):
			found = append(found, strayExtensions(member, below...)...)
		case misspellsExtension(key, member):
			found = append(found, ignoredKey{path: below, advice: fmt.Sprintf("unknown key (did you mean %q?)", extension)})
		}
	}
	return found
}

// misspellsExtension tells a typing error from the extension of another tool, and from a place for anchors such as x-skein-2.
func misspellsExtension(key string, value any) bool {
	if strings.HasPrefix(key, extension+"-") || spelling.Hint(key, []string{extension}) == "" {
		return false
	}
	return slices.ContainsFunc(setting.Keys(setting.Service|setting.File, settingsRoot), func(known string) bool {
		_, has := object(value)[known]
		return has
	})
}

// emptyKeyAdvice says what is wrong with a key of x-skein that has no value, an empty list or an empty mapping. It returns "" where that
// is a plain way to set nothing, as in "routes: []".
func emptyKeyAdvice(label string, value any) string {
	m, known := setting.Find(setting.Service, label)
	keys := setting.Keys(setting.Service, label)
	const empty = "it is empty, so it sets nothing: "
	switch {
	case label == settingsRoot || label == route.Label:
		return ""
	case len(keys) > 0 && known && m.Kind == setting.KindWord:
		return empty + `write "on" for the defaults, or add one of ` + strings.Join(keys, ", ")
	case len(keys) > 0:
		return empty + "add one of " + strings.Join(keys, ", ")
	case !known:
		return setting.Explain(setting.Service, label)
	case object(value) != nil:
		return empty + "want " + m.Want
	}
	return ""
}

// reviewLabels brings the settings among the labels into their stored form, so that a plan compares like with like.
// It reports those that the managers would pass over.
func (s *Stack) reviewLabels() {
	for _, n := range s.Networks {
		setting.Normalize(setting.Network, n.Labels)
	}
	for name, spec := range s.Services {
		setting.Normalize(setting.Service, spec.Labels)
		for label := range spec.Labels {
			if meant := withCorrectPrefix(label); meant != "" {
				s.ignore(fmt.Sprintf("it is no setting (did you mean %q?)", meant), "services", name, "deploy", "labels", label)
			}
		}
		for label := range spec.TaskTemplate.ContainerSpec.Labels {
			// An anchor may give a service and its containers the same labels.
			if _, alsoOnService := spec.Labels[label]; !alsoOnService {
				s.ignoreForeignLabel(setting.Container, label, "services", name, "labels", label)
			}
		}
	}
}

// ignoreForeignLabel is for the objects whose labels the managers take as they come.
func (s *Stack) ignoreForeignLabel(on setting.Object, label string, path ...string) {
	if _, known := setting.Find(on, label); !known && strings.HasPrefix(label, setting.Prefix) {
		s.ignore(setting.Explain(on, label), path...)
	}
}

// withCorrectPrefix returns skein.routes for skien.routes, and "" for a label that is right or has nothing to do with Skein.
func withCorrectPrefix(label string) string {
	first, rest, _ := strings.Cut(label, ".")
	if _, known := setting.Find(setting.Service, setting.Prefix+rest); !known || spelling.Hint(first, []string{settingsRoot}) == "" {
		return ""
	}
	return setting.Prefix + rest
}
