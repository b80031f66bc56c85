// Package appvars stores the variables that people have set for stacks. Like secrets they rest in the managers' encrypted log.
package appvars

import (
	"maps"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

// Stacks are named by their stacks.
const Stacks store.Collection[Stack] = "stack-variables"

// Stack has the variables of one stack.
type Stack struct {
	Own, Previews Set
	// Undo is Own as it was before the deploy UndoOf, for its rollback.
	Undo   Set    `json:",omitzero"`
	UndoOf string `json:",omitempty"`
	// Log has the latest changes that needed no deploy, the oldest first. It names variables, and has no values.
	Log []Entry `json:",omitempty"`
}

// Entry is a change in the form of the stack's history.
type Entry struct {
	project.Deploy
	Key string `json:",omitempty"` // see project.Options
}

// Set is the variables of one environment.
type Set struct {
	Version   uint64              `json:",omitempty"`
	Variables map[string]Variable `json:",omitempty"`
	// Scopes is what earlier files of the stack have made of its variables, also of inherited ones. Only Own and Undo have it.
	Scopes map[string]project.Scope `json:",omitempty"`
}

// Variable is the last change of one variable.
type Variable struct {
	// Value is nil for a variable that was unset. A rollback must not bring that one back.
	Value   *string
	Author  string
	Changed time.Time
	// Services were named to get the variable. The names lack the stack's prefix, so they hold for previews too.
	Services []string `json:",omitempty"`
	// Confined: the author was no admin.
	Confined bool `json:",omitempty"`
	// ByCI: the deploy of a CI job has replaced the value, since the job's own has changed.
	ByCI bool `json:",omitempty"`
	// Revision is the first one of the stack that came after the change, or with it.
	Revision uint64 `json:",omitempty"`
}

// Values returns the variables that are set.
func (s Set) Values() map[string]string {
	values := map[string]string{}
	for name, v := range s.Variables {
		if v.Value != nil {
			values[name] = *v.Value
		}
	}
	return values
}

// Recipients returns the Services of the variables that have some.
func (s Set) Recipients() map[string][]string {
	recipients := map[string][]string{}
	for name, v := range s.Variables {
		if len(v.Services) > 0 {
			recipients[name] = v.Services
		}
	}
	return recipients
}

// Inherited returns what was set for all previews of the stack that a preview copies. It is empty for other stacks.
func Inherited(tx store.ReadTx, stack string) Set {
	if preview, ok := previewstate.Get(tx, stack); ok {
		return Stacks.Get(tx, preview.Of).Value.Previews
	}
	return Set{}
}

// InForce returns the variables that a deploy of a stack gets: its own over those that it inherits.
func InForce(tx store.ReadTx, stack string) Set {
	own, inherited := Stacks.Get(tx, stack).Value.Own, Inherited(tx, stack)
	all := Set{Version: own.Version + inherited.Version, Variables: map[string]Variable{}}
	maps.Copy(all.Variables, inherited.Variables)
	for name, v := range own.Variables {
		if len(v.Services) == 0 { // A preview's own value goes where the inherited one went.
			v.Services = inherited.Variables[name].Services
		}
		if v.Value != nil || all.Variables[name].Value == nil {
			all.Variables[name] = v
		}
	}
	return all
}
