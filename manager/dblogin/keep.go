// This file gives what a rollback brings back the logins that databases have accepted since.

package dblogin

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// Logins are those that the databases of one stack have accepted. The zero value has none, and keeps nothing.
type Logins struct {
	tx    store.ReadTx
	swaps []swap
	// newest has, by service, the spec of the newest deploy. A deploy that has failed may not have written that.
	newest map[string]*swarm.ServiceSpec
}

// AcceptedIn returns the logins of a stack. deployed yields the specs of its deploys, the newest first. It may be nil, and is only read
// if a login was ever accepted.
func AcceptedIn(tx store.ReadTx, stack string, deployed iter.Seq[*swarm.ServiceSpec]) Logins {
	logins := Logins{tx: tx}

	// A damaged record must not keep a broken version running.
	_ = store.Try(func() {
		found := marks.List(tx, marksPrefix(stack))
		if len(found) == 0 {
			return
		}

		var specs []*swarm.ServiceSpec
		if deployed != nil {
			specs = slices.DeleteFunc(slices.Collect(deployed), lacksContainer)
		}
		logins.newest = map[string]*swarm.ServiceSpec{}
		for _, spec := range slices.Backward(specs) {
			logins.newest[spec.Name] = spec
		}

		for _, doc := range found {
			logins.swaps = append(logins.swaps, doc.Value.findSwaps(tx, specs)...)
		}
	})
	return logins
}

func lacksContainer(spec *swarm.ServiceSpec) bool {
	return spec == nil || spec.TaskTemplate.ContainerSpec == nil
}

// Carry returns an earlier text with the accepted logins where it has former ones, and a later text has the accepted ones.
func (l Logins) Carry(earlier, later string) string {
	for _, s := range l.swaps {
		earlier = s.carry(earlier, later)
	}
	return earlier
}

// AreIn reports whether a text has a part of an accepted login.
func (l Logins) AreIn(text string) bool {
	return slices.ContainsFunc(l.swaps, func(s swap) bool { return s.isIn(text) })
}

// IsPassword reports whether a text is an accepted password, and nothing more.
func (l Logins) IsPassword(text string) bool {
	return slices.ContainsFunc(l.swaps, func(s swap) bool { return s.part.isPassword() && s.accepted == asShellReads(text) })
}

// KeepsVersion reports whether a secret or config must stay at its current version, and not return to an earlier one.
func (l Logins) KeepsVersion(id string, earlier uint64) bool {
	earlierRef := rotation.Reference{ID: id, Version: earlier}
	return slices.ContainsFunc(l.swaps, func(s swap) bool {
		return l.carriesContent(s, earlierRef, rotation.Reference{ID: id, Version: versions.Current(l.tx, id)})
	})
}

// carriesContent reports whether a later content has the accepted value where an earlier one has a former one. A rollback writes no new
// content, so it keeps that whole.
func (l Logins) carriesContent(s swap, earlier, later rotation.Reference) bool {
	before, after := versions.ForNode(l.tx, earlier.Key()), versions.ForNode(l.tx, later.Key())
	if before == nil || after == nil {
		return false
	}

	text := asShellReads(string(before.Data))
	return s.carry(text, asShellReads(string(after.Data))) != text
}

// KeepIn returns a returning spec with the accepted logins, and the databases whose logins it has needed. Without any, the result is
// the spec itself, which is never changed.
func (l Logins) KeepIn(returning *swarm.ServiceSpec) (_ *swarm.ServiceSpec, databases []string) {
	if len(l.swaps) == 0 || lacksContainer(returning) {
		return returning, nil
	}

	var later []*swarm.ServiceSpec
	if svc := l.tx.ServiceByName(returning.Name); svc != nil && svc.Spec.Labels[api.StackLabel] == returning.Labels[api.StackLabel] {
		later = append(later, svc.Spec)
	}
	later = slices.DeleteFunc(append(later, l.newest[returning.Name]), lacksContainer)

	spec := editableCopy(returning)
	for _, s := range l.swaps {
		inEnvironment := keepInEnvironment(s, spec, later)
		inCommands := keepInCommands(s, spec.TaskTemplate.ContainerSpec, later)
		inFiles := l.keepInFiles(s, spec, later)

		if (inEnvironment || inCommands || inFiles) && !slices.Contains(databases, s.database) {
			databases = append(databases, s.database)
		}
	}

	if len(databases) == 0 {
		return returning, nil
	}
	return spec, databases
}

func editableCopy(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	container := *spec.TaskTemplate.ContainerSpec
	container.Env = slices.Clone(container.Env)
	container.Secrets = slices.Clone(container.Secrets)
	container.Configs = slices.Clone(container.Configs)
	if container.Healthcheck != nil {
		container.Healthcheck = new(*container.Healthcheck)
	}

	result := *spec
	result.Labels = maps.Clone(spec.Labels)
	result.TaskTemplate.ContainerSpec = &container
	return &result
}

func keepInEnvironment(s swap, spec *swarm.ServiceSpec, later []*swarm.ServiceSpec) (changed bool) {
	container := spec.TaskTemplate.ContainerSpec

	for i, entry := range container.Env {
		name, _, _ := strings.Cut(entry, "=")
		counterparts := entriesNamed(name, later)

		for _, counterpart := range counterparts {
			container.Env[i] = s.carry(container.Env[i], counterpart)
		}
		// The newest deploy may have dropped an entry that the service in force still has.
		if len(counterparts) < len(later) || len(later) == 0 {
			container.Env[i] = s.carryAlone(container.Env[i])
		}
		changed = changed || container.Env[i] != entry
	}

	if added := missingEntry(s, spec, later); added != "" {
		container.Env = append(container.Env, added)
		slices.Sort(container.Env) // as the files have them
		return true
	}
	return changed
}

// missingEntry returns the entry that a database has got in the place of its image's default, such as its first POSTGRES_USER.
func missingEntry(s swap, spec *swarm.ServiceSpec, later []*swarm.ServiceSpec) string {
	setting := s.part.in(s.login)
	own := databaseService{container: spec.TaskTemplate.ContainerSpec}
	if spec.Name != s.database || own.lookUp(setting).variable != "" {
		return ""
	}

	for _, name := range setting.Variables {
		if entry := name + "=" + s.accepted; slices.Contains(entriesNamed(name, later), entry) {
			return entry
		}
	}
	return ""
}

// entriesNamed returns the entry of each spec that has one with a name.
func entriesNamed(name string, specs []*swarm.ServiceSpec) (entries []string) {
	for _, spec := range specs {
		for _, entry := range spec.TaskTemplate.ContainerSpec.Env {
			if strings.HasPrefix(entry, name+"=") {
				entries = append(entries, entry)
				break
			}
		}
	}
	return entries
}

func keepInCommands(s swap, container *swarm.ContainerSpec, later []*swarm.ServiceSpec) (changed bool) {
	for _, spec := range later {
		var laterWords []string
		for _, command := range commandsOf(spec.TaskTemplate.ContainerSpec) {
			laterWords = append(laterWords, *command...)
		}

		for _, command := range commandsOf(container) {
			text := strings.Join(*command, edge)
			if carried := s.carry(text, strings.Join(laterWords, edge)); carried != text {
				*command = strings.Split(carried, edge)
				changed = true
			}
		}
	}
	return changed
}

func commandsOf(container *swarm.ContainerSpec) []*[]string {
	commands := []*[]string{&container.Command, &container.Args}
	if container.Healthcheck != nil {
		commands = append(commands, &container.Healthcheck.Test)
	}
	return commands
}

// keepInFiles goes by the path in the container. A rotation in Docker's style, from db_v1 to db_v2, puts another secret there.
func (l Logins) keepInFiles(s swap, spec *swarm.ServiceSpec, later []*swarm.ServiceSpec) (changed bool) {
	for _, own := range filesOf(spec) {
		current := own.Reference
		current.Version = versions.Current(l.tx, own.ID)

		for _, candidate := range append(referencesAt(own, later), current) {
			if l.carriesContent(s, own.Reference, candidate) {
				changed = l.replaceFile(spec, own, candidate) || changed
				break
			}
		}
	}
	return changed
}

// referencesAt returns the secrets or configs that some specs have in the place of one.
func referencesAt(place file, specs []*swarm.ServiceSpec) (refs []rotation.Reference) {
	for _, spec := range specs {
		for _, f := range filesOf(spec) {
			if f.target == place.target && f.Kind == place.Kind {
				refs = append(refs, f.Reference)
			}
		}
	}
	return refs
}

// replaceFile reports false for another version of a file that is reloaded in place, since no spec can name that.
func (l Logins) replaceFile(spec *swarm.ServiceSpec, own file, next rotation.Reference) bool {
	container := spec.TaskTemplate.ContainerSpec

	switch {
	case next.ID == own.ID && own.Version == 0:
		return false
	case own.Kind == store.KindSecret:
		container.Secrets[own.index] = &swarm.SecretReference{File: container.Secrets[own.index].File, SecretID: next.ID, SecretName: next.Name}
	default:
		container.Configs[own.index] = &swarm.ConfigReference{File: container.Configs[own.index].File, ConfigID: next.ID, ConfigName: next.Name}
	}

	rotation.SetVersion(spec, own.Kind, next.Name, cmp.Or(next.Version, versions.Current(l.tx, next.ID)))
	return true
}
