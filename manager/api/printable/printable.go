// Package printable makes the text of users safe for a terminal: control characters become escapes such as \x1b. Managers use it for what
// they store for any client to print, and the command line for what it prints.
package printable

import (
	"strconv"
	"strings"
	"unicode"
)

// Line is for text that must stay on one line.
func Line(s string) string { return escape(s, "") }

// Text is Line, but keeps line ends and tabs.
func Text(s string) string { return escape(strings.ReplaceAll(s, "\r\n", "\n"), "\n\t") }

// Cut ends a text that is longer than maxBytes with "…", and splits no character.
func Cut(s string, maxBytes int) string {
	if len(s) <= maxBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxBytes], "") + "…"
}

func escape(s, keep string) string {
	var b strings.Builder
	for _, r := range s {
		if (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) && !strings.ContainsRune(keep, r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
