// This file has the two halves of Find apart, for a caller that compares one stack with many.

package leaks

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// OutsideCredentials returns the values that are a Leak with Outside if another stack has them, sorted.
func (s Stack) OutsideCredentials() (values []string) {
	for _, u := range s.uses() {
		if u.reach == outside {
			values = append(values, u.value)
		}
	}

	slices.Sort(values)
	return slices.Compact(values)
}

// CredentialsAmong returns those of some values that are credentials of the stack. It is cheap for a stack that has none of them.
func (s Stack) CredentialsAmong(values []string) (found []string) {
	var uses map[string][]use
	for _, value := range values {
		if !s.Holds(value) {
			continue
		}

		if uses == nil {
			uses = s.usesByValue()
		}
		if uses[value] != nil {
			found = append(found, value)
		}
	}
	return found
}

// Holds reports whether any variable, command or file of the stack has a value in it.
func (s Stack) Holds(value string) bool {
	for _, service := range s.Services {
		texts := slices.Concat(service.Env, service.Command)
		for _, file := range service.Files {
			texts = append(texts, file.Content)
		}

		if slices.ContainsFunc(texts, func(text string) bool { return TextHolds(text, value) }) {
			return true
		}
	}
	return false
}

// TextHolds reports whether a value stands in a text, also escaped as a URL's password is. A part of a word does not count, so "latest"
// does not hold the password "test".
func TextHolds(text, value string) bool {
	if hasWord(text, value) {
		return true
	}
	if !strings.Contains(text, "%") {
		return false
	}

	// A file may have a % that escapes nothing, so each word is decoded by itself.
	for word := range strings.FieldsSeq(text) {
		if decoded, err := url.PathUnescape(word); err == nil && hasWord(decoded, value) {
			return true
		}
	}
	return false
}

func hasWord(text, value string) bool {
	if len(value) >= minSearched {
		return strings.Contains(text, value)
	}

	isOfWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for start := 0; value != ""; start++ {
		i := strings.Index(text[start:], value)
		if i < 0 {
			break
		}
		start += i

		before, _ := utf8.DecodeLastRuneInString(text[:start])
		after, _ := utf8.DecodeRuneInString(text[start+len(value):])
		if !isOfWord(before) && !isOfWord(after) {
			return true
		}
	}
	return false
}
