package push

import (
	"net/http"
	"strconv"
	"strings"
	"unicode"
)

// maxWarnings is the bound of the distribution specification for all warnings of one answer, in bytes.
const maxWarnings = 4096

// warnings reads those of a registry's answer. They end up on a terminal.
func warnings(h http.Header) (out []string) {
	size := 0
	for _, value := range h.Values("Warning") {
		size += len(value)
		quoted, ok := strings.CutPrefix(value, "299 - ")
		text, err := strconv.Unquote(quoted)
		if ok && err == nil && size <= maxWarnings && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
			out = append(out, text)
		}
	}
	return out
}
