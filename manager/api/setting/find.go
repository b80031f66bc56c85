package setting

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Match is the setting that a label belongs to.
type Match struct {
	*Setting
	// Item is what stands for the placeholder.
	Item string
	// Route names the one route that the label is of. Find gives its number.
	Route string
	// StoredLabel is the label with the setting's own name in place of an alias.
	StoredLabel string
}

// Find returns the setting of a label on any of these kinds of objects.
func Find(on Object, label string) (Match, bool) {
	if !strings.HasPrefix(label, Prefix) {
		return Match{}, false
	}
	name, number := withoutRouteNumber(label)
	if number != "" {
		on &= Service
	}
	for _, s := range table {
		if s.On&on == 0 {
			continue
		}
		if item, ok := s.match(name); ok {
			return Match{s, item, number, label}, true
		}
		if len(s.Aliases) > 0 && slices.Contains(s.Aliases, lastPart(name)) {
			if item, ok := s.match(withLastPart(name, lastPart(s.Name))); ok {
				return Match{s, item, number, withLastPart(label, lastPart(s.Name))}, true
			}
		}
	}
	return Match{}, false
}

func (s *Setting) match(label string) (item string, ok bool) {
	if s.placeholder == "" {
		return "", label == s.Name
	}
	rest, begins := strings.CutPrefix(label, s.before)
	item, ends := strings.CutSuffix(rest, s.after)
	switch {
	case !begins || !ends:
		return "", false
	case s.placeholder == "VOLUME":
		return item, item != ""
	case s.placeholder == "N": // the index in a list, or one key of a mapping
		return item, !strings.Contains(item, ".")
	}
	return item, true
}

// withoutRouteNumber turns skein.routes.N.OPTION into skein.routes.OPTION: one route has the same options as all routes together.
func withoutRouteNumber(label string) (name, number string) {
	rest, isRoute := strings.CutPrefix(label, routesGroup+".")
	if !isRoute {
		return label, ""
	}
	number, option, hasOption := strings.Cut(rest, ".")
	if _, err := strconv.ParseUint(number, 10, 16); err != nil {
		return label, ""
	}
	if !hasOption {
		option = "host"
	}
	return routesGroup + "." + option, number
}

// InGroup reports whether a label has the name of a group, or begins with that name and a dot.
func InGroup(label, group string) bool {
	rest, ok := strings.CutPrefix(label, group)
	return ok && (rest == "" || rest[0] == '.')
}

// HasGroup reports whether any label is in a group.
func HasGroup(labels map[string]string, group string) bool {
	for label := range labels {
		if InGroup(label, group) {
			return true
		}
	}
	return false
}

// Items lists what stands for the placeholders in a service's labels of one group, such as the volumes that have backups, in order.
func Items(labels map[string]string, group string) []string {
	items := map[string]bool{}
	for label := range labels {
		if !InGroup(label, group) {
			continue
		}
		if m, ok := Find(Service, label); ok && m.placeholder != "" {
			items[m.Item] = true
		}
	}
	return slices.Sorted(maps.Keys(items))
}

// Normalize rewrites aliases and values in the form that nodes of every release read. It leaves wrong labels as they are, for Check.
//
// An alias replaces the label that it stands for. Stored labels have no aliases, so the alias is the one that a client has just added.
func Normalize(on Object, labels map[string]string) {
	for _, label := range slices.Collect(maps.Keys(labels)) {
		m, known := Find(on, label)
		if !known {
			continue
		}
		stored := m.Stored(labels[label])
		unchanged := stored == labels[label] && m.StoredLabel == label
		if unchanged || !m.valid(stored) {
			continue
		}
		delete(labels, label)
		labels[m.StoredLabel] = stored
	}
}
