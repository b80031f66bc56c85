package answers

import "skein/manager/api/health"

// Down is a routed service that a verdict has found down. "skein status" starts from it, since a quiet site has no counts that show it.
type Down struct {
	Service string
	Symptom health.Code
	Text    string
	// Tested says that test requests have shown it. Otherwise only the requests of clients have.
	Tested bool `json:",omitempty"`
	// Partial says that the service still served some requests, so that it is only degraded.
	Partial bool `json:",omitempty"`
}

// degraded is for a service that fails only a part of its requests.
func (r *review) degraded(what string) *Down {
	return &Down{Service: r.svc.Name, Symptom: health.Requests, Text: what, Partial: true}
}

func (r *review) down() *Down {
	down := &Down{Service: r.svc.Name, Symptom: health.Requests, Text: r.describeOutage()}
	if failing := r.failingRoutes(); len(failing) > 0 {
		down.Tested = true
		down.Symptom = SymptomOfTest(r.routes[failing[0]].next.answer)
	} else if symptom := SymptomOf(r.recent()); symptom == health.Hangs || symptom == health.Refuses {
		down.Symptom = symptom
	}
	return down
}
