package redact

import (
	"slices"
	"strings"
)

// FromReaders stands for what a reader may not see.
const FromReaders = "<hidden>"

// freeFields are the fields of specs, containers, events and lists of processes that can hold any text.
var freeFields = []string{
	"Args", "Attributes", "Cmd", "Command", "DriverOpts", "Entrypoint", "Env", "Groups", "Labels", "Options", "Output", "Path",
	"Privileges", "Processes", "Sysctls", "Test", "User",
}

// placeOf says what kind of text a field has. The path is as Spec.Labels.skein.hook or Args[1].
func placeOf(path string) place {
	for path != "" {
		field, key, _ := strings.Cut(path, ".")
		field, _, _ = strings.Cut(field, "[")
		switch {
		case field == "Attributes" && (key == "name" || key == "image"):
			return visible
		case field == "Attributes" || field == "Labels":
			return placeOfLabel(key)
		case slices.Contains(freeFields, field):
			return freeText
		}
		path = key
	}
	return visible
}

func placeOfLabel(key string) place {
	switch {
	case strings.HasPrefix(key, "com.docker."), isAddressLabel(key): // Clients find objects by Docker's labels.
		return visible
	case strings.HasPrefix(key, "skein."):
		return ownLabel
	}
	return freeText
}

// findInWords is find for the words of a command, over several of which a value may be spread.
func (v *Values) findInWords(words []string, path string) [][]span {
	line := strings.Join(words, " ")
	found := merged(append(v.find(line, placeOf(path)), v.findByPlace("", path, line)...))

	byWord := make([][]span, len(words))
	start := 0
	for i, word := range words {
		end := start + len(word)
		for len(found) > 0 && found[0].start < end {
			if part := (span{max(found[0].start, start) - start, min(found[0].end, end) - start}); part.start < part.end {
				byWord[i] = append(byWord[i], part)
			}
			if found[0].end > end {
				break
			}
			found = found[1:]
		}
		start = end + 1
	}
	return byWord
}

// HasFreeText reports whether a decoded JSON object has a text in which Object would look for values.
func HasFreeText(object map[string]any) bool { return hasFreeTextBelow("", object) }

func hasFreeTextBelow(path string, value any) bool {
	switch value := value.(type) {
	case string:
		return placeOf(path) != visible
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return hasFreeTextBelow(path, item) })
	case map[string]any:
		for key, member := range value {
			if hasFreeTextBelow(path+"."+key, member) {
				return true
			}
		}
	}
	return false
}

// Object hides the values, and whatever else looks like a credential, in a decoded JSON object for a reader, at any depth. Keys and the lengths of lists stay.
// If v is nil the values are not known, so each text that could hold one is hidden whole.
func (v *Values) Object(object map[string]any) { v.hideBelow("", object) }

func (v *Values) hideBelow(path string, value any) any {
	switch value := value.(type) {
	case string:
		return v.hideWords(path, []string{value})[0]
	case map[string]any:
		for key, member := range value {
			if _, isList := member.([]any); key != "Env" || !isList { // Readers get only the names of an environment.
				value[key] = v.hideBelow(path+"."+key, member)
			}
		}
	case []any:
		words := make([]string, len(value))
		for i, item := range value {
			words[i], _ = item.(string)
		}
		for i, word := range v.hideWords(path, words) {
			if _, isWord := value[i].(string); isWord {
				value[i] = word
			} else {
				v.hideBelow(path, value[i])
			}
		}
	}
	return value
}

func (v *Values) hideWords(path string, words []string) []string {
	in := placeOf(path)
	if in == visible {
		return words
	}
	if v == nil {
		return slices.Repeat([]string{FromReaders}, len(words))
	}

	hidden := make([]string, len(words))
	for i, found := range v.findInWords(words, path) {
		hidden[i] = replace(words[i], append(found, guessInWord(path, words, i)...), FromReaders)
	}
	return hidden
}

// guessInWord finds what a plan would take for a credential in one word of a field.
func guessInWord(path string, words []string, i int) []span {
	switch {
	case placeOf(path) == ownLabel: // Clients parse these labels, and a setting with "key" in its name is no credential.
		return guess(words[i])
	case i > 0 && isCredentialAfterFlag(words[i-1], words[i]):
		return []span{{0, len(words[i])}}
	}

	// An event has the labels of its container as attributes.
	return guessInField(strings.Replace(path, ".Attributes.", ".Labels.", 1), words[i])
}
