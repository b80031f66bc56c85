package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/spelling"
)

// explainLocalName says why a name without a dot has not resolved on the task's networks.
func (q *inquiry) explainLocalName(name string) string {
	var known []string
	for _, o := range where(q.allServices(), q.sharesNetwork) {
		known = append(known, q.namesOf(o)...)
		if slices.Contains(q.namesOf(o), name) {
			return fmt.Sprintf("service %s has that name now, but had no address when it asked", o.Spec.Name)
		}
		if orZero(o.Spec.TaskTemplate.ContainerSpec).Hostname == "" {
			continue
		}
		peer, err := q.readService(o.ID)
		if err != nil {
			continue
		}
		for _, slot := range peer.slots {
			newest := slot[len(slot)-1]
			host := peer.hostnameOf(newest)
			if strings.EqualFold(host, name) {
				return fmt.Sprintf("that is the host name of %s, which was not running when it asked", peer.taskName(newest))
			}
			known = append(known, host)
		}
	}
	return "no service or task on its networks has that name" + spelling.Hint(name, known)
}

// hostnameOf returns the host name that a task's spec gives it, or "" if it gives none.
func (s *service) hostnameOf(t api.Task) string {
	node := s.byID[t.NodeID].Description
	task := api.TemplateTask{
		ID: t.ID, Slot: uint64(t.Slot), ServiceID: s.ID, ServiceName: s.Spec.Name, ServiceLabels: s.Spec.Labels,
		NodeID: t.NodeID, Hostname: node.Hostname, Architecture: node.Platform.Architecture, OS: node.Platform.OS,
	}
	host, err := api.ExpandTemplate(orZero(t.Spec.ContainerSpec).Hostname, task.Values(), nil)
	if err != nil {
		return ""
	}
	return host
}
