// Package envtext says which variables of a service are text although they have {{, as a random salt or a template of the app may.
// Managers and nodes must agree on that, so it depends on the variable alone.
package envtext

import (
	"regexp"
	"strings"
	"sync"

	"skein/manager/api"
)

// ourFields finds an action that names a field of a task, also by way of index.
var ourFields = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\{\{([^}]*[^\w}])?(\.(Service|Node|Task)\.|index \. "(Service|Node|Task)")`)
})

// indirectFields finds the rarer ways to reach such a field: {{index .Task "Slot"}} and {{(.Task).Slot}}.
var indirectFields = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\{\{[^}]*(\bindex\b[^}]*\b(Service|Node|Task)\b|\.(Service|Node|Task)\s*\)\.)`)
})

// Is reports whether NAME=VALUE has {{ and is no template. A template names a field of a task, or escapes its braces as in {{"{{"}}.
// One that names such a field stays a template when it is misspelt, so that its user learns of it.
func Is(variable string) bool {
	if !strings.Contains(variable, "{{") || ourFields().MatchString(variable) {
		return false
	}

	expanded, err := api.ExpandTemplate(variable, (&api.TemplateTask{Slot: 1}).Values(), nil)
	if err != nil {
		return true
	}

	// An app's own template may happen to be valid here, as {{.}} and {{/* a comment */}} are. It must arrive as it was typed.
	escapesBraces := strings.Contains(expanded, "{{")
	return !escapesBraces && !indirectFields().MatchString(variable)
}
