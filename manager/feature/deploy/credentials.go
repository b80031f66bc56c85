package deploy

import (
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature"
)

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
