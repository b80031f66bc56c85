package versions

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/runtime/reason"
)

// CheckKept refuses a spec with a version that is not there. Missing secrets are left to the store.
func CheckKept(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	for _, r := range rotation.References(spec) {
		if d := tx.Dependency(r.ID); d != nil && r.Version != 0 {
			if err := checkKept(tx, d, r.Version); err != nil {
				return err
			}
		}
	}
	return nil
}

func referencesTo(spec *swarm.ServiceSpec, id string) []rotation.Reference {
	return slices.DeleteFunc(rotation.References(spec), func(r rotation.Reference) bool { return r.ID != id })
}

// versionsInUse are those of current and previous specs, and of the specs of tasks.
func versionsInUse(tx store.ReadTx, id string) map[uint64]bool {
	used := map[uint64]bool{}
	for _, svc := range tx.Services() {
		for _, spec := range svc.Revs {
			for _, r := range referencesTo(spec, id) {
				used[r.Version] = true
			}
		}
	}
	return used
}

// History lists the versions of a secret or config with their users, the newest first.
func History(tx store.ReadTx, id string) (list []rotation.Entry) {
	h, users := historyOf(tx, id), map[uint64][]rotation.User{}
	for _, svc := range tx.Services() {
		for number, u := range usage(tx, svc, id, h.Current) {
			users[number] = append(users[number], *u)
		}
	}
	for _, v := range slices.Backward(h.Versions) {
		slices.SortFunc(users[v.Number], func(a, b rotation.User) int { return cmp.Compare(a.Service, b.Service) })
		list = append(list, rotation.Entry{Version: v.Number, CreatedAt: v.Created, Author: v.Author, Current: v.Number == h.Current, UsedBy: users[v.Number]})
	}
	return list
}

// usage counts the running tasks of a service by version.
func usage(tx store.ReadTx, svc *store.Service, id string, current uint64) map[uint64]*rotation.User {
	refs := map[uint64]rotation.Reference{} // by revision
	for revision, spec := range svc.Revs {
		for _, r := range referencesTo(spec, id) {
			refs[revision] = r
		}
	}
	if len(refs) == 0 {
		return nil
	}
	users := map[uint64]*rotation.User{}
	user := func(r rotation.Reference) *rotation.User {
		number := cmp.Or(r.Version, current)
		if users[number] == nil {
			users[number] = &rotation.User{Service: svc.Name, Stack: svc.Spec.Labels[api.StackLabel], OnChange: r.OnChange}
		}
		return users[number]
	}
	if r, uses := refs[svc.Revision]; uses {
		user(r)
	}
	for _, t := range tx.TasksByService(svc.Id) {
		switch r, uses := refs[t.Revision]; {
		case !uses || t.State != api.TaskRunning || r.OnChange == rotation.NextRun: // what a job began with is not recorded
		case r.InPlace() && (t.Status.Why().Code == reason.OldSecrets || tx.Node(t.NodeID).GetStatus().GetState() != string(swarm.NodeStateReady)):
			user(r).Behind++
		default:
			user(r).Tasks++
		}
	}
	return users
}
