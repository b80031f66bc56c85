package revise

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/protection"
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

// noteCompleted notes which routes were sent for a service that is stored with others, and reports whether it has.
func (t *Transit) noteCompleted(sent, stored *swarm.ServiceSpec) bool {
	routes := CompletedRoutes{Sent: protection.RouteLabels(sent), Stored: protection.RouteLabels(stored)}
	if !t.Sending || maps.Equal(routes.Sent, routes.Stored) {
		return false
	}
	if t.Completed == nil {
		t.Completed = map[string]CompletedRoutes{}
	}
	t.Completed[sent.Name] = routes
	return true
}

// withRoutesAsSent returns a stored spec with the routes that docker stack deploy has sent, unless somebody has changed them since.
func (t *Transit) withRoutesAsSent(stored *swarm.ServiceSpec) *swarm.ServiceSpec {
	routes, completed := t.Completed[stored.Name]
	if !completed || !maps.Equal(routes.Stored, protection.RouteLabels(stored)) {
		return stored
	}
	return protection.WithRouteLabels(stored, routes.Sent)
}
