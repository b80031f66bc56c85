// This file reads response headers as people write them in YAML.

package stack

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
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

// noteMisreadHeader finds forms that seldom do what their author meant. Releases accepted them, so they keep their meaning.
func (s *Stack) noteMisreadHeader(name string, value any, path []string) {
	list, _ := value.([]any)
	_, isDate := value.(time.Time)
	key := path[len(path)-1]
	lacksColon := func(f stackfile.File) bool { return f.HasKeyWithoutColon(key) }

	header := misreadKey{path: path, code: project.RiskMisreadHeader, name: strings.TrimLeft(key, "-")}
	switch {
	case strings.HasPrefix(name, "-"):
		header.cause = "a leading dash removes no header"
		header.fix = fmt.Sprintf(`write "%s: null"`, strings.TrimLeft(name, "-"))
	case isDate:
		header.cause = fmt.Sprintf("YAML reads this as a date, which is sent as %q", labelValue(value))
		header.fix = "quote it"
	case len(list) > 1 && slices.Contains(semicolonHeaders, name):
		header.cause = "a list is joined with commas, but this header's directives need semicolons"
		header.fix = `write one value, with ";" between them`
	case value == nil && slices.ContainsFunc(s.files, lacksColon):
		header.cause = fmt.Sprintf("a comma ends a value inside { }, so %q is read as a header to remove", key)
		header.fix = fmt.Sprintf(`quote the whole value, or write "%s: null" to remove it`, key)
	default:
		return
	}
	s.misread(header)
}
