// This file puts an accepted value in the place of a former one, within a text.

package dblogin

import (
	"net/url"
	"slices"
	"strings"

	"skein/manager/api/knowndb"
	"skein/manager/api/variables"
)

// swap is a part of a login that a database has accepted.
type swap struct {
	database string // the name of its service
	login    knowndb.Login
	part     part
	accepted string
	former   []string
}

// edge stands for the start and the end of a text, and separates arguments. No variable or argument can have it.
const edge = "\x00"

// carry returns an earlier text with the accepted value wherever it has a former one, and a later text has the accepted one in the same
// place. A place is the word before the value with its punctuation, and the character after it. With the former password "postgres":
//
//	earlier  URL=postgres://postgres:postgres@db/postgres
//	later    URL=postgres://postgres:s3cret@pool/postgres?bad=1
//	result   URL=postgres://postgres:s3cret@db/postgres
//
// Only the third "postgres" stands between "postgres:" and "@", as the accepted value does.
func (s swap) carry(earlier, later string) string {
	later = edge + later + edge

	return s.replaceFormer(earlier, func(lead, end string) (string, bool) {
		for _, accepted := range spellingsOf(s.accepted) {
			if strings.Contains(later, lead+accepted+end) {
				return accepted, true
			}
		}
		return "", false
	})
}

// carryAlone is carry for an entry of an environment that no later spec has, as after a rename. Without that evidence it replaces only
// a password, and only where nothing else could stand: in a URL, or as the whole value of a credential.
func (s swap) carryAlone(entry string) string {
	name, text, _ := strings.Cut(entry, "=")
	switch {
	case !s.part.isPassword():
		return entry
	case slices.Contains(s.former, text) && variables.IsCredential(name, text):
		return name + "=" + s.accepted
	case !strings.Contains(text, "://"):
		return entry
	}

	return s.replaceFormer(entry, func(lead, end string) (string, bool) {
		return inURL(s.accepted), strings.HasSuffix(lead, ":") && end == "@"
	})
}

// replaceFormer asks replacement about the place of each former value in a text.
func (s swap) replaceFormer(text string, replacement func(lead, end string) (_ string, replaces bool)) string {
	text = edge + text + edge

	for _, former := range s.former {
		for _, spelling := range spellingsOf(former) {
			text = replaceEach(text, spelling, replacement)
		}
	}
	return text[len(edge) : len(text)-len(edge)]
}

// replaceEach passes over a value that a letter or digit follows, since that is only the start of another. The text has its edges.
func replaceEach(text, old string, replacement func(lead, end string) (_ string, replaces bool)) string {
	for from := len(edge); ; {
		i := strings.Index(text[from:len(text)-len(edge)], old)
		if i < 0 {
			return text
		}
		start := from + i
		end := start + len(old)

		next, replaces := replacement(leadOf(text[:start]), text[end:end+1])
		if !replaces || isWordByte(text[end]) {
			from = start + 1
			continue
		}
		text = text[:start] + next + text[end:]
		from = start + len(next)
	}
}

// leadOf returns the last word of a text, and the punctuation after it.
func leadOf(text string) string {
	start := len(text)
	for start > 0 && !isWordByte(text[start-1]) {
		start--
	}
	for start > 0 && isWordByte(text[start-1]) {
		start--
	}
	return text[start:]
}

func isWordByte(b byte) bool {
	return b == '_' || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

// spellingsOf returns a value as it is, and as URLs have it.
func spellingsOf(text string) []string {
	spellings := []string{text}
	for _, escaped := range []string{inURL(text), url.QueryEscape(text), url.User(text).String()} {
		if !slices.Contains(spellings, escaped) {
			spellings = append(spellings, escaped)
		}
	}
	return spellings
}

func inURL(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// isIn reports whether a text has the accepted value, and not just as a part of a longer word.
func (s swap) isIn(text string) bool {
	text = edge + text + edge

	for _, spelling := range spellingsOf(s.accepted) {
		removed := replaceEach(text, spelling, func(lead, _ string) (string, bool) { return "", !isWordByte(lead[len(lead)-1]) })
		if removed != text {
			return true
		}
	}
	return false
}
