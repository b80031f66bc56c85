package redact

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-shellwords"
)

// maxSplitBytes bounds the values that are split into words, which takes quadratic time. A longer one is still hidden line by line, and
// in a spec by the place where the files use its variable.
const maxSplitBytes = 8 << 10

// spellings returns the forms that Skein gives a value on its way into a spec or a message.
func spellings(value string) []string {
	forms := []string{value}
	if len(value) <= maxSplitBytes {
		forms = append(forms, asWords(value)...)
	}

	// A label may hold JSON, and a refusal quotes that label.
	for range 2 {
		forms = distinct(forms)
		for _, form := range forms {
			forms = append(forms, escaped(form)...)
		}
	}
	// Logs are quoted by the line.
	for line := range strings.Lines(value) {
		forms = append(forms, strings.TrimSpace(line))
	}
	return slices.DeleteFunc(distinct(forms), func(form string) bool { return form != value && len(form) < minValue })
}

// asWords is for a command that is one string, which is split after its variables are replaced. The file may have quotes around the variable.
func asWords(value string) (forms []string) {
	for _, quote := range []string{"", `"`, "'"} {
		if words, err := shellwords.Parse(quote + value + quote); err == nil {
			forms = append(forms, strings.Join(words, " "))
		}
	}
	return forms
}

// escaped returns what stands between the quotes when a text is written by %q, and as JSON with and without escapes for HTML.
func escaped(text string) []string {
	forms := []string{strconv.Quote(text)}
	for _, forHTML := range []bool{true, false} {
		var b strings.Builder
		encoder := json.NewEncoder(&b)
		encoder.SetEscapeHTML(forHTML)
		_ = encoder.Encode(text) // Every string can be encoded.
		forms = append(forms, strings.TrimSpace(b.String()))
	}
	for i, form := range forms {
		forms[i] = form[1 : len(form)-1]
	}
	return forms
}

func distinct(list []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}
