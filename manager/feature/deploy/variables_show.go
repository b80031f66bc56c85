package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/volumes"
)

func (s *server) getRecord(_ context.Context, r feature.Request) (project.Record, error) {
	out := project.Record{Stack: r.Ref, TakesDetails: true}
	err := s.Store.View(func(tx store.ReadTx) {
		set := appvars.InForce(tx, r.Ref)
		source := withoutUnset(appvars.SourceAt(tx, r.Ref, appvars.AfterAllRevisions), set)
		source.Builds = plan.WithoutInputs(source.Builds)
		source.Memory = appvars.MemoryOf(source, r.Ref, r.Author).ForCaller()
		out.AskedEnv = askedEnv(tx, r.Ref)
		out.Version = set.Version
		out.Scopes = appvars.ScopesOf(tx, r.Ref)
		out.Variables = slices.Concat(variablesInForce(tx, r, source), folderVariables(source, holdersOfValues(tx, r.Ref), set))
		describeLoss(tx, r.Ref, source, out.Variables)
		out.Previews = listVariables(appvars.Stacks.Get(tx, r.Ref).Value.Previews, r)
		out.OthersImages = othersImages(tx, r.Ref, source, review.UserOf(tx, r.Author))
		out.PastBuilds = plan.PastBuilds(tx, r.Ref)
		out.EnvFilesByProject = envFilesByProject(tx, source.Inputs.Project)
		out.UnfilledBinds = volumes.Projects.Get(tx, r.Ref).Value.Unfilled
		out.Source = &source
		if source.Deploy == "" {
			out.Source = pageSource(tx, r.Ref)
		}
		describeRemoval(tx, &out)
	})
	out.Variables = append([]project.Variable{}, out.Variables...)
	slices.SortStableFunc(out.Variables, func(a, b project.Variable) int { return cmp.Compare(a.Name, b.Name) })
	if !r.Query.Has(redact.Query) {
		removeValues(&out)
	}
	return out, err
}

// askedEnv returns Record.AskedEnv. A deploy that is superseded before it has reached a service has still replaced that service's key.
func askedEnv(tx store.ReadTx, stack string) map[string][]string {
	deploy, isOutdated := appvars.FindSource(tx, stack, appvars.AfterAllRevisions)
	if deploy == "" || isOutdated {
		return nil
	}

	hasSucceeded := ledger.Records.Get(tx, deploy).Value.State == project.Succeeded
	asked := map[string][]string{}
	for name, svc := range ledger.Revisions.Get(tx, deploy).Value.Services {
		container := svc.Spec.TaskTemplate.ContainerSpec
		if container != nil && (!hasSucceeded || variables.RunsOnce(svc.Spec)) {
			asked[name] = container.Env
		}
	}
	return asked
}

// holdersOfValues returns the services whose values the next deploy of a stack keeps: those that run, or else those that it had when it
// was removed, since their volumes still need the passwords. After a removal with its volumes there are none.
func holdersOfValues(tx store.ReadTx, stack string) ledger.Revision {
	current := ledger.Capture(tx, stack)
	st := ledger.Stacks.Get(tx, stack).Value
	if len(current.Services) > 0 || st.PurgedAt == st.Latest() {
		return current
	}
	return ledger.LastDeployed(tx, stack)
}

// describeRemoval completes the record of a stack without services. Only its last revision has the values that env_file gave them.
func describeRemoval(tx store.ReadTx, record *project.Record) {
	st := ledger.Stacks.Get(tx, record.Stack).Value
	if st.Latest() == 0 || len(ledger.ServicesOf(tx, record.Stack)) > 0 {
		return
	}
	if st.PurgedAt == st.Latest() {
		record.Purged = true
		return
	}

	for i := range record.Variables {
		record.Variables[i].UsedBy = nil
	}

	record.RemovedEnv = map[string][]string{}
	for name, svc := range holdersOfValues(tx, record.Stack).Services {
		if container := svc.Spec.TaskTemplate.ContainerSpec; container != nil {
			record.RemovedEnv[name] = container.Env
		}
	}
}

func removeValues(record *project.Record) {
	record.RemovedEnv = nil
	record.AskedEnv = nil
	for _, list := range [][]project.Variable{record.Variables, record.Previews} {
		for i := range list {
			list[i].Value = ""
		}
	}
	if record.Source != nil {
		record.Source.Values = nil
		record.Source.Ignored = nil
		record.Source.Shadowed = nil
		record.Source.Memory = project.ValueMemory{}
	}
}

// withoutUnset removes what was unset since a deploy or was only for that one, so that no client keeps it as a deployed value.
func withoutUnset(source project.Source, set appvars.Set) project.Source {
	maps.DeleteFunc(source.Values, func(name, _ string) bool { return source.Origins[name] == project.ValueForOneDeploy })
	for name, v := range set.Variables {
		if v.Value == nil && appvars.ChangedSince(source, v) {
			delete(source.Values, name)
			delete(source.Shadowed, name)
			source.Uses = slices.DeleteFunc(source.Uses, func(use project.Use) bool { return use.Kind == project.UseEnvFile && use.Key == name })
		}
	}
	return source
}

func listVariables(set appvars.Set, r feature.Request) []project.Variable {
	list := []project.Variable{}
	for _, name := range ledger.SortedKeys(set.Values()) {
		v := set.Variables[name]
		list = append(list, project.Variable{
			Name: name, Value: *v.Value, Origin: project.OriginSet, Author: v.Author, Changed: v.Changed, Services: v.Services,
			ByOtherDeployer: v.Confined && v.Author != r.Author.String(),
		})
	}
	return list
}

// variablesInForce lists those that were set. It finds out where they are missing by applying them to a copy of what runs.
func variablesInForce(tx store.ReadTx, r feature.Request, source project.Source) []project.Variable {
	set, own := appvars.InForce(tx, r.Ref), appvars.Stacks.Get(tx, r.Ref).Value.Own
	app := ledger.AppOf(tx, ledger.Capture(tx, r.Ref), appvars.WithChanges(source, own))
	app.Scopes = own.Scopes
	app.Recipients = set.Recipients()
	effects := app.Apply(set.Values(), ledger.SortedKeys(set.Values()))
	list := listVariables(set, r)
	for i := range list {
		v := &list[i]
		if own.Variables[v.Name].Value == nil {
			v.Origin = project.OriginPreviews
		}
		for _, effect := range effects {
			if effect.Variable != v.Name {
				continue
			}
			pending := effect.Changed || effect.Err != nil
			if variables.NeedsFiles(effect.Use) {
				pending = appvars.ChangedSince(source, set.Variables[v.Name]) && source.Values[v.Name] != v.Value
			}
			v.UsedBy = ledger.WithName(v.UsedBy, cmp.Or(effect.Object, effect.Key))
			if pending {
				v.Pending = ledger.WithName(v.Pending, cmp.Or(effect.Object, effect.Key))
			}
		}
	}
	return list
}

// folderVariables lists what the last deploy took from its shell and its env files, unless it was set since.
func folderVariables(source project.Source, holders ledger.Revision, set appvars.Set) (list []project.Variable) {
	if len(holders.Services) == 0 {
		return nil
	}
	users := map[[2]string][]string{} // by name and value, since two env files may disagree

	envFileKeys := variables.EnvFileKeys{}
	envFileKeys.Add(source.Uses)
	ofEnvFiles := map[string]map[string]string{} // by service
	for name, svc := range holders.Services {
		ofEnvFiles[name] = envFileKeys.ValuesIn(svc.Spec)
	}

	for _, use := range source.Uses {
		values := map[string]string{}
		for _, name := range variables.NamesIn(use) {
			if value, ok := source.Values[name]; ok {
				values[name] = value
			}
		}
		if value, hasValue := ofEnvFiles[use.Object][use.Key]; hasValue && use.Kind == project.UseEnvFile {
			values[use.Key] = value
		}
		for name, value := range values {
			users[[2]string{name, value}] = ledger.WithName(users[[2]string{name, value}], cmp.Or(use.Object, use.Key))
		}
	}
	for pair, usedBy := range users {
		if set.Variables[pair[0]].Value == nil {
			list = append(list, project.Variable{Name: pair[0], Value: pair[1], Origin: project.OriginFolder, Author: source.Author, Changed: source.Time, UsedBy: usedBy})
		}
	}
	slices.SortFunc(list, func(a, b project.Variable) int { return slices.Compare(a.UsedBy, b.UsedBy) })
	return list
}

// exposedValues answers agent/api/access.
func (s *server) exposedValues(_ context.Context, r feature.Request) (any, error) {
	var exposed redact.Exposed
	err := s.Store.View(func(tx store.ReadTx) { exposed = appvars.ConfidentialInSpecs(tx, r.Ref, nil, nil).Exposed() })
	return exposed, err
}
