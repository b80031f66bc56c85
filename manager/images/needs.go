package images

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/packed"
)

// A service's history is bounded by bytes alone, so its images cannot all stay. As many do as a stack has revisions.
const (
	keptVersions = 20
	keptHistory  = 200 // revisions that are looked through for them: scaling makes one, too
)

// The documents in which package deploy keeps the revisions of stacks, by "STACK.NUMBER", and what a failing deploy returns to, by stack.
const (
	stackRevisions store.Collection[stackRevision] = "deploy-revisions"
	stackFallbacks store.Collection[stackRevision] = "stack-fallbacks"
)

// stackRecords has, for each stack, its newest revision at the last "stack rm -v".
const stackRecords store.Collection[struct{ PurgedAt uint64 }] = "stacks"

type stackRevision struct {
	Services map[string]struct{ Spec *swarm.ServiceSpec }
}

// need is an image that must stay.
type need struct {
	imageName
	by      string // in words
	current bool   // tasks may be started from it at any time
	// stopped says that no task keeps the image on its node, and that its registry may have dropped it by the start.
	stopped bool

	// history is set if the image may be needed only for a rollback to a chosen revision.
	history history
}

// history is a kept revision of a stack or of a service. The zero value is none.
type history struct {
	of      versioned
	written time.Time
}

// versioned is a stack or a service.
type versioned struct{ stack, serviceID string }

func (n need) isOfHistory() bool { return n.history != history{} }

// inHistory marks needs as those of a kept revision.
func inHistory(needs []need, revision history) []need {
	for i := range needs {
		needs[i].history = revision
	}
	return needs
}

func needsOf(spec *swarm.ServiceSpec, by string, current bool) (out []need) {
	for _, image := range api.ImagesOf(spec) {
		out = append(out, need{imageName: parseName(image), by: by, current: current})
	}
	return out
}

// keptByService lists the images of a service, of its previous spec and of its recent history.
func keptByService(tx store.ReadTx, svc *store.Service) []need {
	out := needsOf(svc.Spec, "service "+svc.Name, true)
	by := "an earlier revision of service " + svc.Name
	out = append(out, needsOf(svc.Previous, by, false)...)

	versions, seen := map[string]bool{}, 0
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		var spec swarm.ServiceSpec
		_ = json.Unmarshal(r.SpecJson, &spec) // the store has decoded it before
		version := strings.Join(api.ImagesOf(&spec), " ")
		if !versions[version] {
			versions[version] = true
			out = append(out, inHistory(needsOf(&spec, by, false), history{of: versioned{serviceID: svc.Id}, written: time.Unix(0, r.Created)})...)
		}
		seen++
		return len(versions) < keptVersions && seen < keptHistory
	})
	return out
}

// needsOfTasks lists the images of a service's tasks that are of earlier revisions. Most of those have ended.
func needsOfTasks(tx store.ReadTx, svc *store.Service, m *memo[[]need]) (out []need) {
	by := "an earlier revision of service " + svc.Name

	for number, spec := range svc.Revs {
		if number == svc.Revision {
			continue
		}
		decode := func() []need { return inHistory(needsOf(spec, by, false), history{of: versioned{serviceID: svc.Id}}) }
		out = append(out, m.get("tasks of "+svc.Id, number, decode)...)
	}
	return out
}

// memo keeps what was decoded from stored objects for as long as they stay the same.
type memo[T any] struct {
	last, next map[memoKey]T
}

type memoKey struct {
	id      string
	version uint64
}

// turn forgets what was not asked for since the last turn.
func (m *memo[T]) turn() { m.last, m.next = m.next, map[memoKey]T{} }

func (m *memo[T]) get(id string, version uint64, decode func() T) T {
	k := memoKey{id, version}
	v, ok := m.last[k]
	if !ok {
		v = decode()
	}
	m.next[k] = v
	return v
}

// readNeeds lists all images that services and the kept revisions of stacks name: the current ones first, and those of histories last.
func readNeeds(tx store.ReadTx, m *memo[[]need]) (all []need) {
	m.turn()
	all = needsOfStopped(tx) // The first need of an image counts.
	for _, svc := range tx.Services() {
		all = append(all, m.get(svc.Id, svc.Revision, func() []need { return keptByService(tx, svc) })...)
		all = append(all, needsOfTasks(tx, svc, m)...)
	}
	all = append(all, needsOfFallbacks(tx, m)...)
	all = append(all, needsOfStackRevisions(tx, m)...)

	slices.SortStableFunc(all, func(a, b need) int {
		return cmp.Or(trueFirst(a.current, b.current), trueFirst(!a.isOfHistory(), !b.isOfHistory()))
	})
	return all
}

func needsOfFallbacks(tx store.ReadTx, m *memo[[]need]) (all []need) {
	tx.EachDocument(stackFallbacks.ID(""), func(d *api.Document) bool {
		stack := strings.TrimPrefix(d.Id, stackFallbacks.ID(""))
		all = append(all, m.get(d.Id, d.Meta.GetVersion(), func() []need { return stackFallbacks.Get(tx, stack).Value.needs(stack) })...)
		return true
	})
	return all
}

func needsOfStackRevisions(tx store.ReadTx, m *memo[[]need]) (all []need) {
	tx.EachDocument(stackRevisions.ID(""), func(d *api.Document) bool {
		name := strings.TrimPrefix(d.Id, stackRevisions.ID(""))
		needs := m.get(d.Id, d.Meta.GetVersion(), func() []need {
			stack, _ := project.ParseID(name)
			return inHistory(stackRevisions.Get(tx, name).Value.needs(name), history{of: versioned{stack: stack}, written: time.Unix(0, d.Meta.GetUpdated())})
		})

		for _, n := range needs {
			if !packed.IsImage(n.repository) || !isPurged(tx, name) {
				all = append(all, n)
			}
		}
		return true
	})
	return all
}

func (r stackRevision) needs(name string) (out []need) {
	for _, svc := range r.Services {
		out = append(out, needsOf(svc.Spec, "a rollback to "+name, false)...)
	}
	return out
}

// isPurged reports whether a stack was removed with its data after a revision. Its history stays then, but not its project files.
func isPurged(tx store.ReadTx, revision string) bool {
	stack, number := project.ParseID(revision)
	return number <= stackRecords.Get(tx, stack).Value.PurgedAt
}

func needsOfStopped(tx store.ReadTx) (all []need) {
	for _, svc := range tx.Services() {
		if !stopstate.IsStopped(tx, svc) {
			continue
		}

		for _, n := range needsOf(svc.Spec, "the stopped service "+svc.Name, true) {
			n.stopped = true
			all = append(all, n)
		}
	}
	return all
}

func trueFirst(a, b bool) int {
	rank := func(v bool) int {
		if v {
			return 0
		}
		return 1
	}
	return cmp.Compare(rank(a), rank(b))
}
