package diagnose

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/api/route"
)

var symptomTexts = map[route.Symptom]string{
	route.SymptomErrors:   "fails requests that the other tasks answer",
	route.SymptomTimeouts: "does not answer in time, while the other tasks do",
	route.SymptomSlow:     "answers many times more slowly than the other tasks",
}

// checkEjected names the tasks that proxies avoid. Clients hardly notice them, so nothing else would.
func (s *service) checkEjected() (found []Finding) {
	routes := s.routes()
	own := slices.IndexFunc(routes, func(r route.Status) bool { return r.ServiceID == s.ID })
	if own < 0 {
		return nil
	}
	for _, e := range routes[own].Ejected { // each route lists those of the whole service
		for _, t := range where(s.running, func(t api.Task) bool { return t.ID == e.Task }) {
			fix := run("skein service update --force {}", s.Spec.Name).WithNote("That replaces the tasks. An ejected task also returns by itself once it answers well.")
			symptom := cmp.Or(symptomTexts[e.Symptom], "answers worse than the other tasks")
			f := problem("ejected", fix, "%s on %s is ejected from its route: it %s", s.taskName(t), s.hostOf(t.NodeID), symptom)
			f.Logs = lastLines(s.logs(t, "tail=10"))
			found = append(found, f)
		}
	}
	return found
}
