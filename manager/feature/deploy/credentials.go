package deploy

import (
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// hideVariables hides the fields that have a value which was set for the stack, whatever it looks like: plans end up in the logs of CI.
func hideVariables(tx store.ReadTx, r feature.Request, stack string, changes []project.Change) {
	if r.Query.Has(redact.Query) {
		return
	}
	values := appvars.InForce(tx, stack).Values()
	hasValue := func(f project.Field) bool {
		for name, value := range values {
			contained := len(value) >= minExposed && strings.Contains(f.Old+"\n"+f.New, value)
			if contained || strings.HasSuffix(f.Path, ".Env."+name) {
				return true
			}
		}
		return false
	}
	for _, c := range changes {
		for i, f := range c.Fields {
			if !strings.Contains(f.Path, "ContainerSpec.") || strings.HasSuffix(f.Path, ".Image") || !hasValue(f) {
				continue
			}
			if f.Old != "" {
				c.Fields[i].Old = redact.Hidden
			}
			if f.New != "" {
				c.Fields[i].New = redact.Hidden
			}
		}
	}
}

// hideCredentials rewrites the changes between two revisions for a client that has not asked for credentials. The digest of a plan must
// be taken before: it is the same for all clients.
func hideCredentials(r feature.Request, changes []project.Change, from, to revision) {
	if r.Query.Has(redact.Query) {
		return
	}
	before, after := from.objects(), to.objects()
	for _, c := range changes {
		if len(c.Fields) == 0 {
			continue
		}
		d := flat(encode(before[c.Kind][c.Name]), encode(after[c.Kind][c.Name]))
		for i, f := range c.Fields {
			c.Fields[i].Old, c.Fields[i].New = d.Hide(f.Path, f.Old, f.New)
		}
	}
}
