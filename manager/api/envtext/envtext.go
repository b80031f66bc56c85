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

// Is reports whether NAME=VALUE has {{ and is no template: it names no field of a task, and cannot be expanded. One that names such a field
// stays a template when it is misspelt, so that its user learns of it.
func Is(variable string) bool {
	if !strings.Contains(variable, "{{") || ourFields().MatchString(variable) {
		return false
	}
	_, err := api.ExpandTemplate(variable, (&api.TemplateTask{Slot: 1}).Values(), nil)
	return err != nil
}
