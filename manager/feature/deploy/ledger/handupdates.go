package ledger

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file makes revisions of a stack from the updates of its services since the last deploy. They are read from the services' own
// histories, so no client can bypass them, and are stored when the next deploy or a removal begins.

// maxSearched bounds the revisions of one service that are searched for updates.
const maxSearched = 200

// Entry is a revision of a stack with its record.
type Entry struct {
	*Record
	Content Revision
}

// handUpdate is a change of a service's version that no deploy has made.
type handUpdate struct {
	written       *api.Revision
	before, after Service
	state         project.State
}

func (u handUpdate) isRollback() bool {
	return revisionnote.CauseOf(u.written).Kind == revisionnote.Rollback
}

// ServiceRevisions returns the value of record.Seen.
func ServiceRevisions(tx store.ReadTx, current Revision) map[string]uint64 {
	seen := map[string]uint64{}
	for _, svc := range current.Services {
		seen[svc.ID] = tx.Service(svc.ID).Revision
	}
	return seen
}

// UnstoredUpdates returns the revisions of a stack that follow its last deploy, the newest first.
func UnstoredUpdates(tx store.ReadTx, name string) (entries []Entry) {
	last := LoadLatest(tx, name)
	if last == nil {
		return nil
	}
	if !last.Sending.IsZero() && !last.State.Done() {
		return nil // The writes of docker stack deploy cannot be told from others yet.
	}
	deployed := Entry{last, Revisions.Get(tx, last.ID).Value}
	content := Capture(tx, name)
	var updates []handUpdate
	for _, service := range SortedKeys(content.Services) {
		updates = append(updates, updatesSince(tx, tx.ServiceByName(service), deployed)...)
	}
	slices.SortStableFunc(updates, func(a, b handUpdate) int { return cmp.Compare(b.written.Created, a.written.Created) })

	room := store.MaxDocumentBytes // for all of them, since one transaction stores them
	for i, update := range updates {
		number := last.Revision + uint64(len(updates)-i)
		e := Entry{update.record(tx, name, number), content.withUpdate(tx, update.after, deployed.Content)}
		room -= len(Encode(e.Content))
		if room < 0 || len(entries) == KeptRevisions {
			break
		}
		entries = append(entries, e)
		if update.state != project.RolledBack {
			content.Add(tx, update.before)
		}
	}
	if len(entries) > 0 {
		addCommits(entries, updates, commitInForce(History(tx, name)))
	}
	return entries
}

// withUpdate returns a copy of a captured stack in which one service is replaced, completed with what only the last deploy's file knew.
func (r Revision) withUpdate(tx store.ReadTx, updated Service, deployed Revision) Revision {
	r.Services = maps.Clone(r.Services)
	r.Networks = maps.Clone(r.Networks)
	r.Add(tx, updated)
	r.CompleteFrom(deployed)
	return r
}

// CompleteFrom gives the services of a captured stack what only the last deploy's file knew.
func (r Revision) CompleteFrom(deployed Revision) {
	for name, svc := range r.Services {
		ofFile := deployed.Services[name]
		svc.NamesReplicas = ofFile.NamesReplicas
		svc.DependsOn = ofFile.DependsOn
		if InMaintenance(svc.Spec.Labels) && !InMaintenance(ofFile.Asked()) {
			svc.AskedLabels = WithoutMaintenance(svc.Spec.Labels)
		}
		r.Services[name] = svc
	}
}

func (u handUpdate) record(tx store.ReadTx, stack string, number uint64) *Record {
	name := u.after.Spec.Name
	rec := &Record{Deploy: project.Deploy{
		ID:       project.ID(stack, number),
		Stack:    stack,
		Revision: number,
		Version:  1, // Clients wait for a version above 0.
		Verdict:  project.Verdict{State: u.state},
		Source:   project.FromUpdate,
		Author:   u.written.Author,
		Message:  "update of service " + name,
		Started:  time.Unix(0, u.written.Created).UTC(),
	}}
	if u.state.Done() {
		rec.Ended = rec.Started // A service does not keep when its earlier updates ended.
	}
	// A service's history names nodes by id, and deploys by host name.
	if node := tx.Node(strings.TrimPrefix(rec.Author, "node ")); node != nil {
		rec.Author = api.Author{Node: node.Hostname}.String()
	}
	rec.Before = &StackSettings{Services: map[string]revise.Settings{name: revise.SettingsOf(u.before.Spec)}}
	if u.isRollback() {
		rec.Message = "rollback of service " + name
		rec.Abandons = map[string]string{name: VersionInStack(u.before.Spec)}
	}
	return rec
}

// updatesSince returns the updates by hand of one service since a deploy began, the newest first.
func updatesSince(tx store.ReadTx, svc *store.Service, deployed Entry) (updates []handUpdate) {
	if RunsWhenWritten(svc.Spec) {
		return nil
	}
	var written []*api.Revision // ends with the one that the deploy found
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		written = append(written, r)
		return deployed.precedes(svc, r) && len(written) < maxSearched
	})
	rolledBackLater := false
	for i, r := range written[:len(written)-1] {
		update := handUpdate{written: r, before: serviceAt(svc, written[i+1]), after: serviceAt(svc, r)}
		version := VersionInStack(update.after.Spec)
		duringDeploy := !deployed.State.Done() || r.Created <= deployed.Ended.UnixNano()
		switch {
		case placeholder.Is(update.before.Spec):
		case version == VersionInStack(update.before.Spec):
		case duringDeploy && version == VersionInStack(deployed.Content.Services[svc.Name].Spec):
		case r.Author == lineage.AuthorSkein:
			rolledBackLater = true
		case update.isRollback():
			rolledBackLater = true
			update.state = project.Succeeded
			if r.Number >= lineage.UpdateRevision(svc) {
				update.state = stateOfNewest(tx, svc)
			}
			updates = append(updates, update)
		default:
			update.state = stateOfUpdate(tx, svc, r.Number, rolledBackLater)
			updates = append(updates, update)
		}
	}
	return updates
}

// precedes reports whether a deploy began before a revision of a service was written.
func (r *Record) precedes(svc *store.Service, written *api.Revision) bool {
	if seen, ok := r.Seen[svc.Id]; ok {
		return written.Number > seen
	}
	return written.Created >= r.Started.UnixNano()
}

func serviceAt(svc *store.Service, r *api.Revision) Service {
	found := Service{ID: svc.Id, Auth: r.RegistryAuth}
	_ = json.Unmarshal(r.SpecJson, &found.Spec) // The store has decoded it before.
	return found
}

// stateOfUpdate reads from a service's lineage what became of the update to a revision.
func stateOfUpdate(tx store.ReadTx, svc *store.Service, number uint64, rolledBackLater bool) project.State {
	changes := lineage.Changes(tx, svc)
	i := slices.IndexFunc(changes, func(c *api.SpecChange) bool { return c.Revision == number })
	if i < 0 && rolledBackLater {
		return project.RolledBack
	}
	if i < 0 {
		return project.Succeeded // It is older than the lineage, or of a cron job.
	}
	for _, next := range changes[i+1:] {
		if next.FromGood {
			return project.Succeeded
		}
		if !next.SameVersion {
			return project.Failed
		}
	}
	if rolledBackLater {
		return project.Succeeded // The rollback has returned to it.
	}
	return stateOfNewest(tx, svc)
}

func stateOfNewest(tx store.ReadTx, svc *store.Service) project.State {
	switch {
	case lineage.UpdateFailed(tx, svc), svc.UpdateStatus.GetState() == string(swarm.UpdateStateRollbackPaused):
		return project.Failed
	case !lineage.Proven(tx, svc), svc.UpdateStatus.GetState() == string(swarm.UpdateStateRollbackStarted):
		return project.Running
	}
	return project.Succeeded
}

// StoreUpdates writes the unstored updates of a stack, and returns their numbers in ascending order. One that is still under way
// fails for the given cause.
func StoreUpdates(tx store.WriteTx, name, cause string, now time.Time) (numbers []uint64) {
	for _, e := range slices.Backward(UnstoredUpdates(tx, name)) {
		switch {
		case e.State.Done():
		case e.isRollbackInPlace(tx, now):
			// Only its monitor time was still running.
			e.State = project.Succeeded
			e.Ended = now
		default:
			e.State = project.Failed
			e.Cause = &project.Cause{Message: cause}
			e.Ended = now
		}
		e.Version = 0 // There is no document yet.
		e.Save(tx)
		tx.Add(Revisions.Put(e.ID, e.Content))
		numbers = append(numbers, e.Revision)
	}
	return numbers
}

// UnstoredUpdate returns the one with an id; its record is nil if there is none.
func UnstoredUpdate(tx store.ReadTx, id string) Entry {
	stack, _ := project.ParseID(id)
	for _, e := range UnstoredUpdates(tx, stack) {
		if e.ID == id {
			return e
		}
	}
	return Entry{}
}

// VersionInStack is lineage.VersionOf without maintenance, which a rollback of the stack neither begins nor ends.
func VersionInStack(spec *swarm.ServiceSpec) string {
	if spec == nil {
		return ""
	}
	return lineage.VersionOf(SpecWithoutMaintenance(*spec))
}

func SpecWithoutMaintenance(spec swarm.ServiceSpec) *swarm.ServiceSpec {
	spec.Labels = route.Number(spec.Labels)
	maps.DeleteFunc(spec.Labels, func(key, _ string) bool {
		_, option := route.SplitLabel(key)
		return route.IsLabel(key) && option == "maintenance"
	})
	return &spec
}

func InMaintenance(labels map[string]string) bool {
	return slices.ContainsFunc(route.Of(labels), func(r route.Route) bool { return r.Maintenance })
}

// WithoutMaintenance returns labels that close no route. An "off" stays: a rollback to them must leave a path for webhooks exempt.
func WithoutMaintenance(labels map[string]string) map[string]string {
	rest := maps.Clone(labels)
	maps.DeleteFunc(rest, route.BeginsMaintenance)
	return rest
}

// isRollbackInPlace reports whether an update by hand is a rollback whose tasks all run.
func (e Entry) isRollbackInPlace(tx store.ReadTx, now time.Time) bool {
	for name := range e.Abandons {
		svc := RealService(tx, name)
		if svc == nil {
			return false
		}
		if status := servicestatus.Read(tx, svc, time.Time{}, now); status.Failure != nil || status.Ready < status.Wanted {
			return false
		}
	}
	return len(e.Abandons) > 0
}
