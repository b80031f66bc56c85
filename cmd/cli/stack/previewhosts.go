package stack

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// previewHold lets a request wait until a database and the app behind it have woken.
const previewHold = "2m"

// moveAddresses gives the routes hosts of the preview, also where the files name them otherwise, and takes the fixed ports away.
func (v *previewer) moveAddresses(s *Stack) {
	hosts := map[string]string{}
	for key := range s.Services {
		if err := v.moveRoutes(s, key, hosts); err != nil {
			s.refuseUnmovedRoutes(key, err)
		}
	}
	v.hosts = hosts
	v.moveHostsInInputs(s)
	for _, spec := range s.Services {
		for label, value := range spec.Labels {
			if _, option := route.SplitLabel(label); route.IsLabel(label) && option == "redirect" {
				spec.Labels[label] = v.moveHosts(value)
			}
		}
		v.moveHostsInContainer(spec.TaskTemplate.ContainerSpec)
		movePorts(spec, len(hosts) > 0)
	}
}

// movePorts leaves the published numbers to the cluster. Only an app without routes needs ports, and one that is for some addresses must not
// open on all.
func movePorts(spec *swarm.ServiceSpec, hasRoutes bool) {
	var ports []swarm.PortConfig
	marks := map[string]string{}
	for _, port := range spec.EndpointSpec.Ports {
		if hasRoutes || hostaddr.Of(spec.Labels, port) != nil {
			continue
		}

		// The app may have that number on the node, and no free one is chosen in host mode.
		if port.PublishMode == swarm.PortConfigPublishModeHost {
			continue
		}

		isMarked := spec.Labels[hostaddr.Key(port)] == hostaddr.Public
		port.PublishedPort = 0
		ports = append(ports, port)
		if isMarked {
			marks[hostaddr.Key(port)] = hostaddr.Public
		}
	}
	spec.EndpointSpec.Ports = slices.Compact(ports)

	for _, key := range hostaddr.Keys(spec.Labels) {
		delete(spec.Labels, key)
	}
	maps.Copy(spec.Labels, marks)
}

// refuseUnmovedRoutes cannot leave the refusal to the managers: newer ones may accept what this client cannot read.
func (s *Stack) refuseUnmovedRoutes(service string, cause error) {
	label := route.Label
	if wrong, ok := errors.AsType[*setting.Error](cause); ok {
		label = wrong.Label
	}
	why := fmt.Sprintf("%v; the preview cannot get its own hosts: correct the route, or upgrade this client if it is older than the cluster", cause)
	s.Refused = append(s.Refused, s.refusal(service, why, label))

	// The labels still name production's hosts.
	maps.DeleteFunc(s.Services[service].Labels, func(label, _ string) bool { return route.IsLabel(label) })
}

func (v *previewer) moveRoutes(s *Stack, key string, hosts map[string]string) error {
	spec := s.Services[key]
	routes, err := route.ParseLenient(spec.Labels)
	if err != nil || len(routes) == 0 {
		return err
	}

	before, labels := route.Number(spec.Labels), route.Number(spec.Labels)
	for _, r := range routes {
		n := before.Find(r)
		if n < 0 {
			return fmt.Errorf("route %s is not found among the service's labels", r)
		}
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
	return nil
}

// hostWord takes in an @ before a host, since an address for mail stays as it is. It leaves out the full stop of a sentence.
var hostWord = regexp.MustCompile(`(://[^\s/@"',]*@|@)?(\w[\w.-]*\w)`)

// moveHosts replaces production's hosts in a text with the preview's.
func (v *previewer) moveHosts(text string) string {
	var moved strings.Builder
	done := 0
	for _, m := range hostWord.FindAllStringSubmatchIndex(text, -1) {
		start, end := m[4], m[5]
		host, before := text[start:end], text[:start]
		isMail := text[m[0]:start] == "@"
		// A folder such as /var/www/example.com keeps its name in the image.
		isFolder := strings.HasSuffix(before, "/") && !strings.HasSuffix(before, "//") && !strings.HasSuffix(before, `\/\/`)
		if isMail || isFolder || !strings.Contains(host, ".") { // a host such as localhost means much else
			continue
		}
		moved.WriteString(text[done:start] + cmp.Or(v.hosts[host], host))
		done = end
	}
	return moved.String() + text[done:]
}

func (v *previewer) moveHostsInContainer(c *swarm.ContainerSpec) {
	for i, variable := range c.Env {
		if name, value, set := strings.Cut(variable, "="); set {
			c.Env[i] = name + "=" + v.moveHosts(value)
		}
	}
	for _, words := range [][]string{c.Command, c.Args, orZero(c.Healthcheck).Test} {
		for i, word := range words {
			words[i] = v.moveHosts(word)
		}
	}
}

// moveHostsInInputs covers the arguments of builds, and configs. Secrets are only named, because a changed one may no longer be valid.
func (v *previewer) moveHostsInInputs(s *Stack) {
	for _, b := range s.builds {
		for name, value := range b.Args {
			b.Args[name] = v.moveHosts(value)
		}
	}
	for key, config := range sorted(s.Configs) {
		config.Data = v.moveHostsInFile(s, "it", config.Data, "configs", key)
		s.Configs[key] = config
	}
	for key, secret := range sorted(s.Secrets) {
		v.warnOfHosts(s, "it", secret.Data, "secrets", key)
	}
}

// moveHostsInProjectFiles covers the files that are uploaded in place of binds.
func (v *previewer) moveHostsInProjectFiles(s *Stack) {
	for _, bind := range s.binds {
		for i, file := range bind.Files {
			bind.Files[i].Content = v.moveHostsInFile(s, path.Join(bind.Path, file.Name), file.Content, "services")
		}
	}
}

// moveHostsInFile leaves a binary file as it is: a host of another length would break it.
func (v *previewer) moveHostsInFile(s *Stack, name string, content []byte, place ...string) []byte {
	if len(content) > 0 && utf8.Valid(content) && bytes.IndexByte(content, 0) < 0 {
		return []byte(v.moveHosts(string(content)))
	}
	v.warnOfHosts(s, name, content, place...)
	return content
}

func (v *previewer) warnOfHosts(s *Stack, name string, content []byte, place ...string) {
	moved := v.moveHosts(string(content))
	for host, own := range sorted(v.hosts) {
		if strings.Count(moved, own) > bytes.Count(content, []byte(own)) {
			s.warn(fmt.Sprintf("%s names production's host %s, which is not replaced there: take the host from a variable", name, host), place...)
		}
	}
}
