package redact

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Diff has two versions of a spec, each as its values by path.
type Diff struct{ Before, After map[string]string }

// InDiff returns a function that hides the values, and whatever else looks like a credential, in a changed field. Its results still differ.
// An entry of the environment stays if both its values are plain words.
func (v *Values) InDiff(d Diff) func(path, before, after string) (string, string) {
	older, newer := v.newVersion(d.Before), v.newVersion(d.After)
	return func(path, before, after string) (string, string) {
		inBefore, inAfter := older.find(path, before), newer.find(path, after)
		// What a variable replaces, or is replaced by, is probably a password that the file spelled out.
		// A history lists an environment by position, so there the two sides may be different variables.
		isSameField := nameInEnv(path, before) == nameInEnv(path, after)
		if isSameField && len(inBefore) == 0 && len(inAfter) > 0 {
			inBefore = wholeValue(path, before)
		} else if isSameField && len(inAfter) == 0 && len(inBefore) > 0 {
			inAfter = wholeValue(path, after)
		}
		hiddenBefore := replace(before, append(inBefore, older.guess(path, before)...), Hidden)
		hiddenAfter := replace(after, append(inAfter, newer.guess(path, after)...), Hidden)

		showsBefore, showsAfter := older.isPlainEntry(path, before), newer.isPlainEntry(path, after)
		if isSameField || before == "" || after == "" {
			showsBefore = showsBefore && showsAfter
			showsAfter = showsBefore
		}
		if showsBefore {
			hiddenBefore = before
		}
		if showsAfter {
			hiddenAfter = after
		}

		if hiddenBefore == hiddenAfter && before != after {
			hiddenAfter = strings.ReplaceAll(hiddenAfter, Hidden, "(hidden, changed)")
		}
		return hiddenBefore, hiddenAfter
	}
}

// version is one side of a Diff.
type version struct {
	values  *Values
	fields  map[string]string
	inWords map[string][]span // where values stand in the items of lists, by path
	// guessed has the parts of all fields that look like credentials.
	guessed func() map[string]bool
}

func (v *Values) newVersion(fields map[string]string) version {
	side := version{values: v, fields: fields, inWords: map[string][]span{}}
	side.guessed = sync.OnceValue(side.guessInAllFields)
	for path := range fields {
		list, isFirst := strings.CutSuffix(path, "[0]")
		if !isFirst {
			continue
		}
		var words []string
		for {
			word, ok := fields[itemPath(list, len(words))]
			if !ok {
				break
			}
			words = append(words, word)
		}
		for i, found := range v.findInWords(words, list) {
			side.inWords[itemPath(list, i)] = found
		}
	}
	return side
}

func itemPath(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

func (s version) find(path, value string) []span {
	byPlace := s.values.findByPlace(s.fields["Name"], path, value)
	if found, isWord := s.inWords[path]; isWord && s.fields[path] == value {
		return slices.Concat(found, byPlace)
	}
	return append(s.values.find(value, placeOf(path)), byPlace...)
}

// guess is guessInField, and also finds an argument that follows a flag such as --password.
func (s version) guess(path, value string) []span {
	list, index, _ := strings.Cut(path, "[")
	if i, err := strconv.Atoi(strings.TrimSuffix(index, "]")); err == nil {
		if isCredentialAfterFlag(s.fields[itemPath(list, i-1)], value) {
			return []span{{0, len(value)}}
		}
	}
	return guessInField(path, value)
}

func (s version) guessInAllFields() map[string]bool {
	guessed := map[string]bool{}
	for path, value := range s.fields {
		for _, found := range s.guess(path, value) {
			guessed[value[found.start:found.end]] = true
		}
	}
	return guessed
}

// isPlainEntry reports whether a field is an entry of the environment that is absent or empty, or has a plain word that is no
// credential anywhere else. An env_file may have PW=sunshine beside URL=pg://shop:sunshine@db.
func (s version) isPlainEntry(path, text string) bool {
	if text == "" {
		return true
	}
	key := nameInEnv(path, text)
	if key == "" {
		return false
	}

	value := text
	if strings.Contains(path, ".Env[") {
		_, value, _ = strings.Cut(text, "=")
	}
	if value == "" || value == `""` {
		return true
	}
	return s.values.isPlainAt(key, value) && len(s.values.find(value, freeText)) == 0 && !s.guessed()[value]
}

// isCredentialAfterFlag reports whether a word of a command is the value of the word before it, a flag such as --password.
func isCredentialAfterFlag(previous, word string) bool {
	followsFlag := strings.HasPrefix(previous, "-") && !strings.Contains(previous, "=") && !strings.HasPrefix(word, "--")
	return followsFlag && isHiddenWhole(previous, word)
}

// nameInEnv returns the name of an entry of the environment, and "" for other fields. Plans have Env.NAME, and histories Env[3] with NAME=VALUE.
func nameInEnv(path, value string) string {
	_, name, _ := strings.Cut(path, ".Env.")
	if strings.Contains(path, ".Env[") {
		name, _, _ = strings.Cut(value, "=")
	}
	return name
}

// wholeValue returns all of a field but the name of its variable.
func wholeValue(path, value string) []span {
	start := 0
	if strings.Contains(path, ".Env[") {
		start = len(nameInEnv(path, value) + "=")
	}
	if start >= len(value) {
		return nil
	}
	return []span{{start, len(value)}}
}
