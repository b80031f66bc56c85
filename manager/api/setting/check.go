package setting

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api/spelling"
)

// Error is a refusal that is about one label or one group. A client finds the line of a Compose file by Label.
type Error struct {
	Label string
	Err   error // Its text names the label too.
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an Error that reads "label LABEL: ...".
func Errorf(label, format string, args ...any) error {
	return &Error{label, fmt.Errorf("label %s: %w", shorten(label), fmt.Errorf(format, args...))}
}

// BadValue returns an Error that also shows the value, unless that is secret.
func BadValue(label, value string, cause error) error {
	if m, ok := Find(Service, label); ok && m.Secret {
		return Errorf(label, "%w", cause)
	}
	return &Error{label, fmt.Errorf("label %s=%.100q: %w", shorten(label), value, cause)}
}

// shorten makes a label safe to print.
func shorten(label string) string { return strings.Trim(fmt.Sprintf("%.200q", label), `"`) }

// Check returns an Error for the first label that begins with Prefix and is unknown, or has a value that its type refuses.
func Check(on Object, labels map[string]string) error {
	return check(on, labels, func(label string) bool { return strings.HasPrefix(label, Prefix) })
}

// CheckGroup is Check for the labels of one group.
func CheckGroup(on Object, labels map[string]string, group string) error {
	return check(on, labels, func(label string) bool { return InGroup(label, group) })
}

func check(on Object, labels map[string]string, selected func(label string) bool) error {
	var wrong []string
	for label, value := range labels {
		if !selected(label) {
			continue
		}
		if m, known := Find(on, label); !known || !m.valid(m.Stored(value)) {
			wrong = append(wrong, label)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	label := slices.Min(wrong)
	if m, known := Find(on, label); known {
		return BadValue(label, labels[label], fmt.Errorf("want %s", m.Want))
	}
	// The value stays out of the message: it may be a password under a misspelled key.
	return Errorf(label, "%s", Explain(on, label))
}

// Explain says what to write in place of a label that these kinds of objects do not have.
func Explain(on Object, label string) string {
	if s := elsewhere(on, label); s != nil {
		return "unknown option here: it belongs " + s.place()
	}
	// The option is right, but was given a list or a text, so its label lacks the header's name.
	if m, known := Find(on, label+".NAME"); known && m.Setting == RouteResponseHeader.Setting {
		return `each header needs a key of its own: write "response-headers: {NAME: VALUE}" in a Compose file, ` +
			`--route-header "NAME: VALUE" in a command, or end the label with ".NAME"`
	}
	if keys := Keys(on, label); len(keys) > 0 {
		return "unknown option: it takes no value, but the keys " + strings.Join(keys, ", ")
	}
	// The mistake is in the part that follows the longest beginning which is right.
	const longestLabel = 512
	for known := label[:min(len(label), longestLabel)]; strings.Contains(known, "."); {
		word := lastPart(known)
		known = strings.TrimSuffix(known, "."+word)
		if keys := Keys(on, known); len(keys) > 0 {
			return fmt.Sprintf("unknown option%s: known here are %s", hint(on, word, keys), strings.Join(keys, ", "))
		}
	}
	return `unknown option: labels that begin with "` + Prefix + `" are Skein's own`
}

// elsewhere returns the setting that a label would be on another kind of object, or one of its group if only other objects have that.
func elsewhere(on Object, label string) *Setting {
	if m, ok := Find(^on, label); ok {
		return m.Setting
	}
	for _, s := range table {
		if group := s.Section.Group; group != "" && InGroup(label, group) && len(Keys(on, group)) == 0 {
			return s
		}
	}
	return nil
}

// hint suggests one of the keys that a word is close to, or else the only setting that ends with the word.
func hint(on Object, word string, keys []string) string {
	if near := spelling.Hint(word, keys); near != "" {
		return near
	}
	sameEnd := slices.DeleteFunc(All(on), func(s *Setting) bool { return lastPart(s.Name) != word })
	if len(sameEnd) != 1 {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", sameEnd[0].Name)
}

// place says where a setting is written. It completes "it belongs".
func (s *Setting) place() string {
	switch {
	case s.Section.Owner == Data:
		return "under the x-skein of a volume"
	case s.On&Service != 0:
		return "under the x-skein of a service, or in its deploy.labels"
	case s.On == File:
		return "under the x-skein at the top of the file"
	case s.On == Container:
		return `to the containers: use --container-label, or "labels" outside of "deploy"`
	case s.On&Cluster != 0:
		return `to the cluster: use "skein cluster set"`
	}
	return "in the labels of a " + s.On.String()
}

// Keys lists what may follow the beginning of a label, such as "skein.cron", after a dot.
func Keys(on Object, beginning string) []string {
	if number, ok := strings.CutPrefix(beginning, routesGroup+"."); ok {
		if _, err := strconv.ParseUint(number, 10, 16); err == nil {
			beginning = routesGroup
		}
	}
	given := strings.Split(beginning, ".")
	fits := func(declared, part string) bool { return declared == part || IsPlaceholder(declared) }
	var keys []string
	for _, s := range All(on) {
		parts := strings.Split(s.Name, ".")
		if len(parts) > len(given) && slices.EqualFunc(parts[:len(given)], given, fits) {
			keys = append(keys, parts[len(given)])
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// NeedsGrant reports whether a deployer needs a grant for a label of a service, or of one of its containers, networks or volumes.
func NeedsGrant(label string) bool {
	if m, ok := Find(Service|Network|Container|Volume, label); ok {
		return m.NeedsGrant
	}
	// Newer managers may know a label that this node does not, so an unknown one needs a grant. In a group that never reaches beyond its
	// stack it is a typing error, which the managers explain better.
	inHarmlessGroup := false
	for _, s := range table {
		if s.Section.Group == "" || !InGroup(label, s.Section.Group) {
			continue
		}
		if s.NeedsGrant {
			return true
		}
		inHarmlessGroup = true
	}
	return strings.HasPrefix(label, Prefix) && !inHarmlessGroup
}
