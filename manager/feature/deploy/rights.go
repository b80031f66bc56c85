package deploy

import (
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/canarystate"
)

// byDeployer reports whether an author is a user of the cluster who is no admin. Who has the socket is none, nor is a user who was removed.
func byDeployer(tx store.ReadTx, author string) bool {
	return slices.ContainsFunc(tx.Cluster().GetAccess().GetUsers(), func(u *api.User) bool {
		return !u.IsAdmin() && api.Author{User: u.Name}.String() == author
	})
}

// returnOfCancel is what would come back if the author cancelled a deploy now.
func returnOfCancel(tx store.ReadTx, id string, author api.Author) (back project.Return) {
	rec := ledger.Load(tx, id)
	// A user's own deploy was checked when it began, with its way back.
	if rec == nil || rec.State != project.Running || rec.Options.NoRollback || rec.Author == author.String() {
		return back
	}
	fallback, target := ledger.Fallbacks.Get(tx, rec.Stack).Value, ledger.Revisions.Get(tx, id).Value
	for _, name := range ledger.SortedKeys(fallback.Services) {
		st := rec.Step(name)
		stillSending := !rec.Sending.IsZero() // so any service may be changed yet
		if stillSending || st != nil && st.Stake().IsResponsible() {
			back.Specs = append(back.Specs, *fallback.Services[name].Spec)
		}
	}
	for _, dataID := range ledger.SortedKeys(fallback.Data) {
		planned, known := target.Data[dataID]
		if known && planned.Version != fallback.Data[dataID].Version {
			back.Data = append(back.Data, dataID)
		}
	}
	return back
}

// returnOfAbort is what would come back if the canary of a service were aborted now.
func returnOfAbort(tx store.ReadTx, serviceID string) (back project.Return) {
	var spec swarm.ServiceSpec
	if json.Unmarshal(canarystate.States.Get(tx, serviceID).Value.OldSpec, &spec) == nil { // else there is no canary
		back.Specs = append(back.Specs, spec)
	}
	return back
}
