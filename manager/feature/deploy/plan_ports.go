package deploy

import (
	"skein/manager/api/hostaddr"
	"skein/manager/api/project"
)

// shownFields are the changed fields of a service. Of a new one they are the host addresses of its ports, which say who can reach it.
func (p *planner) shownFields(name, action string) []project.Field {
	if action != project.Create {
		return p.fields[name]
	}
	labels, addrs := p.target.Services[name].Spec.Labels, map[string]string{}
	for _, key := range hostaddr.Keys(labels) {
		addrs[key] = labels[key]
	}
	return fields(map[string]any{"Labels": map[string]string{}}, map[string]any{"Labels": addrs})
}
