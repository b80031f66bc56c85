// This file reads response headers as people write them in YAML.

package stack

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/route"
)

// semicolonHeaders separate their directives with semicolons, whereas a list is joined with commas.
var semicolonHeaders = []string{"Content-Security-Policy", "Content-Security-Policy-Report-Only", "Strict-Transport-Security"}

// foldHeaders joins the lines of each header with spaces. A value of one line stays as it is, so that its service does not change.
func foldHeaders(labels map[string]string) {
	for label, value := range labels {
		if _, isHeader := route.HeaderOf(label); !isHeader || !strings.Contains(value, "\n") {
			continue
		}

		var lines []string
		for line := range strings.Lines(value) {
			if text := strings.TrimSpace(line); text != "" {
				lines = append(lines, text)
			}
		}
		labels[label] = strings.Join(lines, " ")
	}
}

// warnOfMisreadHeader names forms that seldom do what their author meant. Releases accepted them, so they keep their meaning and pass --strict.
func (s *Stack) warnOfMisreadHeader(name string, value any, path []string) {
	list, _ := value.([]any)
	_, isDate := value.(time.Time)
	key := path[len(path)-1]
	lacksColon := func(f stackfile.File) bool { return f.HasKeyWithoutColon(key) }

	switch {
	case strings.HasPrefix(name, "-"):
		s.warn(fmt.Sprintf(`a leading dash removes no header: write "%s: null"`, strings.TrimLeft(name, "-")), path...)
	case isDate:
		s.warn(fmt.Sprintf("YAML reads this as a date, which is sent as %q: quote it", labelValue(value)), path...)
	case len(list) > 1 && slices.Contains(semicolonHeaders, name):
		s.warn(`a list is joined with commas, but this header's directives need semicolons: write one value, with ";" between them`, path...)
	case value == nil && slices.ContainsFunc(s.files, lacksColon):
		s.warn(fmt.Sprintf(`a comma ends a value inside { }, so %q is read as a header to remove: quote the whole value, or write "%[1]s: null" to remove it`, key), path...)
	}
}
