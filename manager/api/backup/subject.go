package backup

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
)

const (
	// maxPathInName leaves room in the name of a file for the longest host name, and for the facts.
	maxPathInName = 100
	// abbreviationMark cannot be part of an escaped path, in which two hex digits follow each dot.
	abbreviationMark = ".."
)

// EscapeSubject returns a volume's name as it stands in the names of its backups. Only the path of a project folder changes: a slash
// becomes "_", and any byte but a letter, a digit or "-" becomes a dot and two hex digits. No other volume begins with "_".
// A long path is abbreviated to its end and a hash.
func EscapeSubject(name string) string {
	if !strings.HasPrefix(name, "/") {
		return name
	}
	var escaped []byte
	for _, c := range []byte(name) {
		switch {
		case c == '/':
			escaped = append(escaped, '_')
		case c == '-', '0' <= c && c <= '9', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
			escaped = append(escaped, c)
		default:
			escaped = fmt.Appendf(escaped, ".%02x", c)
		}
	}
	if len(escaped) <= maxPathInName {
		return string(escaped)
	}
	end := escaped[len(escaped)-maxPathInName/2:]
	return fmt.Sprintf("_%s%s%.16x", end, abbreviationMark, sha256.Sum256([]byte(name)))
}

// IsAbbreviated reports whether the subject of a parsed name stands for a long path. Only who knows the path can recognize it.
func IsAbbreviated(subject string) bool {
	return strings.HasPrefix(subject, "_") && strings.Contains(subject, abbreviationMark)
}

// unescapeSubject returns the path that a text was made of, or else the text.
func unescapeSubject(text string) string {
	if !strings.HasPrefix(text, "_") {
		return text
	}
	path, err := url.PathUnescape(strings.NewReplacer("_", "/", ".", "%").Replace(text))
	if err != nil || EscapeSubject(path) != text {
		return text
	}
	return path
}
