package stack

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/route"
)

// previewHold lets a request wait until a database and the app behind it have woken.
const previewHold = "2m"

// moveAddresses gives the routes hosts of the preview, also where variables and redirects name them, and takes the fixed ports away.
func (v *previewer) moveAddresses(s *Stack) {
	hosts := map[string]string{}
	for key, spec := range s.Services {
		if len(route.Of(spec.Labels)) > 0 { // wrong ones are for the managers to name
			v.moveRoutes(s, key, hosts)
		}
	}
	words := regexp.MustCompile(`@?\w[\w.-]*`) // with the @, since an address for mail stays as it is
	move := func(text string) string {
		return words.ReplaceAllStringFunc(text, func(word string) string {
			if !strings.Contains(word, ".") { // such as localhost, which means much else
				return word
			}
			return cmp.Or(hosts[word], word)
		})
	}
	for _, spec := range s.Services {
		for label, value := range spec.Labels {
			if _, option := route.SplitLabel(label); route.IsLabel(label) && option == "redirect" {
				spec.Labels[label] = move(value)
			}
		}
		for i, variable := range spec.TaskTemplate.ContainerSpec.Env {
			if name, value, set := strings.Cut(variable, "="); set {
				spec.TaskTemplate.ContainerSpec.Env[i] = name + "=" + move(value)
			}
		}
		// Only an app without routes needs ports. One that is for some addresses must not open on all.
		e := spec.EndpointSpec
		e.Ports = slices.DeleteFunc(e.Ports, func(p swarm.PortConfig) bool { return len(hosts) > 0 || hostaddr.Of(spec.Labels, p) != nil })
		for i := range e.Ports {
			e.Ports[i].PublishedPort = 0
		}
		e.Ports = slices.Compact(e.Ports)
	}
}

func (v *previewer) moveRoutes(s *Stack, key string, hosts map[string]string) {
	spec := s.Services[key]
	before, labels := route.Number(spec.Labels), route.Number(spec.Labels)
	for _, r := range route.Of(before) {
		n := before.Find(r)
		if strings.HasPrefix(r.Host, "*") {
			s.warn("a preview has no route for many hosts, so "+r.String()+" is left out", "services", key)
			labels.Remove(n)
			continue
		}
		hosts[r.Host] = v.HostFor(r.Host)
		r.Host = hosts[r.Host]
		delete(labels, route.Label+"."+strconv.Itoa(n))
		labels[route.Key(n, "host")] = r.String()
		if ports := spec.EndpointSpec.Ports; r.Port == 0 && len(ports) == 1 {
			r.Port = uint16(ports[0].TargetPort)
		}
		if r.Port != 0 {
			labels[route.Key(n, "port")] = strconv.Itoa(int(r.Port))
		}
		if labels.LabelOf(n, "hold") == "" {
			labels[route.Key(n, "hold")] = previewHold
		}
	}
	spec.Labels = labels
}
