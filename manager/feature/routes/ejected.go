package routes

import (
	"cmp"
	"slices"

	"skein/manager/api/route"
)

// maxEjected tasks of a service are kept of one report, and shown.
const maxEjected = 16

// ejected returns the tasks that any node avoids, each once, by the id of their service.
func (t *term) ejected() map[string][]route.Ejection {
	byService := map[string][]route.Ejection{}
	for _, r := range t.reports {
		if !r.fresh() {
			continue
		}
		for id, s := range r.Services {
			byService[id] = append(byService[id], s.Ejected...)
		}
	}
	for id, list := range byService {
		slices.SortFunc(list, func(a, b route.Ejection) int {
			return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(a.Symptom, b.Symptom))
		})
		list = slices.CompactFunc(list, func(a, b route.Ejection) bool { return a.Task == b.Task })
		byService[id] = list[:min(len(list), maxEjected)]
	}
	return byService
}
