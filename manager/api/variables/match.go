package variables

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/mattn/go-shellwords"

	"skein/manager/api/project"
)

// This file compares a text of the Compose file with what is deployed in its place.

const (
	// gap stands for a variable whose value is not known, and wordBreak for the end of a word. Unicode reserves both for such uses.
	gap       = "\uFDD0"
	wordBreak = "\uFDD1"
	// maxMatchWork bounds the product of a text's variables and its length, which is about what a comparison costs.
	maxMatchWork = 1 << 24
)

// ErrDiffers says that what is deployed does not come from the file's text, as after an update by hand.
var ErrDiffers = errors.New("it is not what the Compose file says")

// pattern is the text of a use, with its words joined.
type pattern struct {
	parts []part
	split bool
}

func patternOf(use project.Use) pattern {
	return pattern{parse(strings.Join(use.Text, wordBreak)), use.Split}
}

func (t pattern) words(values map[string]string) ([]string, error) {
	text, err := render(t.parts, values)
	if err != nil || !t.split {
		return strings.Split(text, wordBreak), err
	}
	return shellwords.Parse(text)
}

// match returns what stands in the place of each open part, by its index. The other parts must be as the values make them.
// found is nil if the words do not fit. certain is false if they fit in several ways.
func (t pattern) match(have []string, values map[string]string, isOpen func(part) bool) (found map[int]string, certain bool) {
	t.parts = slices.Clone(t.parts)
	var open []int
	for i, p := range t.parts {
		if p.Name != "" && isOpen(p) {
			open = append(open, i)
			t.parts[i] = part{text: gap}
		}
	}
	words, err := t.words(values)
	text := strings.Join(have, wordBreak)
	if err != nil || len(open)*len(text) > maxMatchWork {
		return nil, false
	}
	quoted := regexp.QuoteMeta(strings.Join(words, wordBreak))
	fill := func(group string) []string {
		expression, err := regexp.Compile("(?s)^" + strings.ReplaceAll(quoted, gap, group) + "$")
		if err != nil {
			return nil
		}
		return expression.FindStringSubmatch(text)
	}
	// A gap stays within one word, or it would swallow the arguments that somebody has added by hand.
	shortest, longest := fill("([^"+wordBreak+"]*?)"), fill("([^"+wordBreak+"]*)")
	if len(shortest) != len(open)+1 {
		return nil, false
	}
	found = map[int]string{}
	for n, i := range open {
		found[i] = shortest[n+1]
	}
	return found, slices.Equal(shortest, longest)
}

func anyPart(part) bool { return true }

// Recover reads the values of variables without a default from what is deployed. It returns nothing if it would have to guess.
func Recover(use project.Use, have []string, known map[string]string) map[string]string {
	return recoverParts(use, have, known, func(p part) bool { return !p.HasDefault() })
}

// RecoverWithDefaults is Recover that also reads ${NAME:-default}, unless the default is what is deployed.
func RecoverWithDefaults(use project.Use, have []string, known map[string]string) map[string]string {
	values := recoverParts(use, have, known, func(p part) bool { return !strings.Contains(p.Operator, "+") })
	maps.DeleteFunc(values, func(name, value string) bool { return IsDefault(use, name, value) })
	return values
}

// IsDefault reports whether a use has a value as the default of a variable.
func IsDefault(use project.Use, name, value string) bool {
	return slices.ContainsFunc(patternOf(use).parts, func(p part) bool {
		return p.Name == name && strings.Contains(p.Operator, "-") && p.text == value
	})
}

func recoverParts(use project.Use, have []string, known map[string]string, isWanted func(part) bool) map[string]string {
	t := patternOf(use)
	found, certain := t.match(have, nil, anyPart)
	if !certain {
		found, certain = t.match(have, known, func(p part) bool {
			_, isKnown := known[p.Name]
			return !isKnown
		})
	}
	values := map[string]string{}
	for i, value := range found {
		if certain && isWanted(t.parts[i]) {
			values[t.parts[i].Name] = value
		}
	}
	return values
}

// Rewrite gives what is deployed the values of the changed variables, and leaves the rest of it as it is.
func Rewrite(use project.Use, have []string, values map[string]string, changed []string) ([]string, error) {
	t := patternOf(use)
	changes := func(p part) bool {
		return slices.ContainsFunc(p.references(), func(r Reference) bool { return slices.Contains(changed, r.Name) })
	}
	if found, _ := t.match(have, values, changes); found != nil {
		return t.words(values)
	}
	found, certain := t.match(have, nil, anyPart)
	if found != nil && !slices.ContainsFunc(t.parts, changes) {
		return have, nil
	}
	if !certain || t.split { // Words have lost their quotes, so they cannot be split again.
		return nil, ErrDiffers
	}
	for i, text := range found {
		if !changes(t.parts[i]) {
			t.parts[i] = part{text: text}
		}
	}
	return t.words(values)
}
