package ledger

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// This file reads and stores the Compose files and the variables of a stack.

const Sources = appvars.Sources

// SourceInForce returns the files of a stack, with the values that its variables have now.
func SourceInForce(tx store.ReadTx, stack string) project.Source {
	return appvars.WithChanges(appvars.SourceAt(tx, stack, appvars.AfterAllRevisions), appvars.Stacks.Get(tx, stack).Value.Own)
}

// AppOf returns copies of the services of a revision, and of the current contents of its secrets and configs.
func AppOf(tx store.ReadTx, r Revision, source project.Source) variables.App {
	app := EmptyApp(source)
	for name, svc := range r.Services {
		if svc.Spec.TaskTemplate.ContainerSpec != nil {
			app.Services[name] = Clone(svc.Spec)
		}
	}
	for id := range r.Data {
		d := tx.Dependency(id)
		if d == nil {
			continue
		}
		spec := SpecOf(d)
		spec.Data = d.Data
		if d.Kind == store.KindSecret {
			app.Secrets[d.Name] = &spec
		} else {
			app.Configs[d.Name] = &spec
		}
	}
	return app
}

func EmptyApp(source project.Source) variables.App {
	return variables.App{
		Source:   source,
		Services: map[string]*swarm.ServiceSpec{},
		Secrets:  map[string]*swarm.SecretSpec{},
		Configs:  map[string]*swarm.SecretSpec{},
	}
}

// HaveDifferentFiles reports whether two sources have a Compose file of the same name with other text. Git may change line endings.
func HaveDifferentFiles(a, b project.Source) bool {
	textOf := func(f project.SourceFile) string {
		return strings.ReplaceAll(strings.TrimPrefix(f.Text, "\uFEFF"), "\r\n", "\n")
	}

	for _, ours := range a.Files {
		i := slices.IndexFunc(b.Files, func(theirs project.SourceFile) bool { return theirs.Name == ours.Name })
		if i >= 0 && textOf(b.Files[i]) != textOf(ours) {
			return true
		}
	}
	return false
}
