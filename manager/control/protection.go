package control

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/protection"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// RoutesInTransit has a document for each stack with a password or an allowlist whose last deploy runs or has failed. A deploy writes one
// service after the other, so for a while no service may have a route that another is to take over.
const RoutesInTransit store.Collection[Transit] = "routes-in-transit"

// Transit is a document of RoutesInTransit. Package deploy makes and removes it.
type Transit struct {
	// Found are the routes that the stack had when the deploy began.
	Found protection.Routes
	// Sending: docker stack deploy is sending services.
	Sending bool `json:",omitempty"`
	// Completed has those of them, by name, whose routes were stored with more than was sent.
	Completed map[string]CompletedRoutes `json:",omitempty"`
}

// CompletedRoutes are the route labels of one service.
type CompletedRoutes struct{ Sent, Stored map[string]string }

// keepUnmentioned completes a spec that docker stack deploy sends with the protection of volumes and routes that its file leaves out.
// That command sends one service at a time, so package deploy decides again when it has sent them all.
func keepUnmentioned(tx store.WriteTx, old *store.Service, spec *swarm.ServiceSpec) (_ *swarm.ServiceSpec, warnings []string) {
	change := protection.Change{Before: []*swarm.ServiceSpec{old.Spec}, After: []*swarm.ServiceSpec{spec}}
	for _, other := range orchestrator.OthersOfStack(tx, old) {
		change.Untouched = append(change.Untouched, other.Spec)
	}
	// Below this level a file has no way to end a policy but to leave it out.
	if tx.Cluster().GetFeatureLevel() < api.LevelRollouts {
		return completeSent(tx, change, protection.DeployGates)
	}
	return completeSent(tx, change, protection.Deploy)
}

// inheritGates completes a service that docker stack deploy creates with the passwords and allowlists of the routes that it takes over.
func inheritGates(tx store.WriteTx, spec *swarm.ServiceSpec) (_ *swarm.ServiceSpec, warnings []string) {
	stack := spec.Labels[api.StackLabel]
	if stack == "" || !RoutesInTransit.Get(tx, stack).Value.Sending {
		return spec, nil
	}
	change := protection.Change{After: []*swarm.ServiceSpec{spec}}
	for _, other := range tx.Services() {
		if other.Spec.Labels[api.StackLabel] == stack {
			change.Untouched = append(change.Untouched, other.Spec)
		}
	}
	return completeSent(tx, change, protection.DeployGates)
}

// completeSent decides for a change of one service, and notes which routes were sent for it.
func completeSent(tx store.WriteTx, change protection.Change, decide func(protection.Change) protection.Decision) (*swarm.ServiceSpec, []string) {
	sent := change.After[0]
	stack := sent.Labels[api.StackLabel]
	transit := RoutesInTransit.Get(tx, stack).Value
	change.FormerRoutes = protection.RoutesOf(change.Untouched...).With(transit.Found)
	decision := decide(change)
	complete := decision.ApplyTo(sent)
	if transit.Sending && complete != sent {
		if transit.Completed == nil {
			transit.Completed = map[string]CompletedRoutes{}
		}
		transit.Completed[sent.Name] = CompletedRoutes{Sent: protection.RouteLabels(sent), Stored: protection.RouteLabels(complete)}
		tx.Add(RoutesInTransit.Put(stack, transit))
	}
	return complete, append(decision.Opened, decision.Kept...)
}
