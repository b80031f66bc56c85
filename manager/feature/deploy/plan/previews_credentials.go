package plan

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/previews/leaks"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// checkPreviewCredentials refuses a preview that would get production's credentials for something outside it. It runs when the target
// revision is complete, so it sees the values that tasks would get, wherever they came from.
func (p *planner) checkPreviewCredentials(context.Context) error {
	var of string
	var found []leaks.Leak
	var production leaks.Stack
	var allowed []string
	p.view(func(tx store.ReadTx) {
		if pre, isPreview := previewstate.Get(tx, p.Stack); isPreview {
			of = pre.Of
			production = givenTo(tx, of, of, ledger.Capture(tx, of))
			allowed = allowedSources(tx, pre)
			found = leaks.Find(production, givenTo(tx, of, pre.Stack, p.target), allowed)
		}
	})
	// A deploy that changes nothing runs no hook, and gives the preview nothing that it does not have.
	changes := len(p.plan.Changes) > 0 || slices.ContainsFunc(p.rec.Steps, func(st *ledger.Step) bool { return st.Action != "" })
	isDryRun := p.Intent == project.IntentOneService // "service update" is not refused either
	refused, shared := map[string][]string{}, map[string]bool{}
	for _, leak := range found {
		switch {
		case !leak.Outside || !changes || isDryRun:
			shared[leak.Source] = true
		case leak.Place == leak.Source:
			refused[leak.Source] = append(refused[leak.Source], leak.Service)
		default:
			refused[leak.Source] = append(refused[leak.Source], fmt.Sprintf("%s (as %s)", leak.Service, leak.Place))
		}
	}
	if len(refused) > 0 {
		return errLeaks(p.Stack, of, refused)
	}
	if of != "" && changes && !isDryRun && len(packedPathsOf(p.target)) > 0 {
		p.packedSearch = packedSearch{production: of, searcher: leaks.NewSearcher(production, allowed)}
	}
	if len(shared) > 0 {
		p.warn(fmt.Sprintf(`the preview has production's value of %.500s: give previews their own with "skein env set --previews", or accept it with "skein preview allow"`,
			strings.Join(ledger.SortedKeys(shared), ", ")))
	}
	return nil
}

// leaksError is the refusal of a preview that would get production's credentials.
type leaksError struct {
	error
	sources []string // the names by which they can be allowed
}

func (e leaksError) Unwrap() error { return e.error }

func errLeaks(stack, of string, servicesBySource map[string][]string) error {
	sources := ledger.SortedKeys(servicesBySource)
	var list strings.Builder
	for _, source := range sources {
		fmt.Fprintf(&list, "  %s, in %.300s\n", source, strings.Join(servicesBySource[source], ", "))
	}

	err := errkind.Invalid("preview %s would get production's credentials for something outside it, so nothing was deployed:\n%s"+
		"Give previews their own values, as with: skein env set --previews --stack %s NAME=VALUE\n"+
		"Or somebody who may deploy %[3]s allows it for all its previews: skein preview allow %[3]s %s",
		stack, list.String(), of, shellquote.Words(sources))
	return leaksError{err, sources}
}

// allowedSources returns the sources whose values a preview may share with production.
func allowedSources(tx store.ReadTx, pre preview.Preview) (allowed []string) {
	for _, credential := range previewstate.SharedCredentials.Get(tx, pre.Of).Value {
		allowed = append(allowed, credential.Name)
	}
	for _, item := range pre.Allowed { // an admin has let previews mount these
		kind, name, _ := strings.Cut(item, ":")
		allowed = append(allowed, dataSource(pre.Of, kind, name))
	}
	return allowed
}

func dataSource(stack, kind, name string) string {
	return kind + ":" + strings.TrimPrefix(name, stack+"_")
}

// givenTo collects what the tasks of a revision are given. stack is the app itself or a preview of it.
func givenTo(tx store.ReadTx, app, stack string, r ledger.Revision) leaks.Stack {
	given := leaks.Stack{App: app}
	for _, name := range ledger.SortedKeys(r.Services) {
		spec := r.Services[name].Spec
		c := spec.TaskTemplate.ContainerSpec
		if c == nil {
			continue
		}
		routes := route.Of(spec.Labels)
		service := leaks.Service{
			Key:     strings.TrimPrefix(name, stack+"_"),
			Backend: len(routes) == 0 && spec.Mode.ReplicatedJob == nil && spec.Mode.GlobalJob == nil,
			Env:     c.Env,
			Command: slices.Concat(c.Command, c.Args),
		}
		for _, ref := range c.Secrets {
			if d := tx.Dependency(ref.SecretID); d != nil && ref.File != nil {
				service.Files = append(service.Files, givenFile(stack, d, "/run/secrets", ref.File.Name))
			}
		}
		for _, ref := range c.Configs {
			if d := tx.Dependency(ref.ConfigID); d != nil && ref.File != nil {
				service.Files = append(service.Files, givenFile(stack, d, "/", ref.File.Name))
			}
		}
		given.Services = append(given.Services, service)
		given.Hosts = append(given.Hosts, name, service.Key, c.Hostname)
		for _, attachment := range spec.TaskTemplate.Networks {
			given.Hosts = append(given.Hosts, attachment.Aliases...)
		}
		for _, r := range routes {
			given.Hosts = append(given.Hosts, r.Host)
		}
	}
	return given
}

func givenFile(stack string, d *store.Dependency, defaultDir, target string) leaks.File {
	f := leaks.File{Source: dataSource(stack, d.Kind, d.Name), Target: target, Content: string(d.Data)}
	if !path.IsAbs(target) {
		f.Target = path.Join(defaultDir, target)
	}
	if inProject := ledger.SpecOf(d).Labels[project.LabelFile]; inProject != "" {
		f.Source = project.KindFile + ":" + path.Clean(inProject)
	}
	return f
}
