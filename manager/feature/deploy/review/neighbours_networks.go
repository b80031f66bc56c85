package review

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// networkNotices covers the networks that services of the stack leave, and those that it removes.
func (c stackChange) networkNotices(tx store.ReadTx) (notices []project.PlanNotice) {
	for _, network := range tx.Networks() {
		isOwn := network.Labels[api.StackLabel] == c.stack
		isRemoved := isOwn && c.removes

		var leavers []string
		if _, isUsed := c.before.Networks[network.Id]; isUsed {
			leavers = c.leavers(network.Id)
		}
		if len(leavers) == 0 && !isRemoved {
			continue
		}

		// Services join another stack's network in order to reach that stack. On a common network, such as a proxy's, most are strangers.
		callers := c.neighboursWith(func(spec *swarm.ServiceSpec) bool { return hostNamesOn(spec, network.Id) != nil })
		if !isOwn {
			callers = c.callersAmong(callers, c.lostNames(network.Id))
		}
		if len(callers) == 0 {
			continue
		}

		notice := project.PlanNotice{Severity: project.Warns}
		if len(leavers) == 0 {
			notice.Text = fmt.Sprintf("network %s cannot be removed while it is used by %s", network.Name, c.name(callers))
		} else {
			notice.Text = fmt.Sprintf("%s will no longer reach %s on network %s", c.name(callers), shortList(leavers), network.Name)
			if isRemoved {
				notice.Text += ", which cannot be removed while it is in use"
			}
		}
		notices = append(notices, notice)
	}
	return notices
}

// leavers returns the services that are on a network before the change, and not after it. Nobody calls a job.
func (c stackChange) leavers(networkID string) (names []string) {
	for name, svc := range c.before.Services {
		wasReachable := hostNamesOn(svc.Spec, networkID) != nil && !store.IsJob(svc.Spec)
		if wasReachable && hostNamesOn(c.after.Services[name].Spec, networkID) == nil {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

// lostNames returns the host names that the stack stops having on a network. A renamed service may keep its alias.
func (c stackChange) lostNames(networkID string) map[string]bool {
	lost := map[string]bool{}
	for _, leaver := range c.leavers(networkID) {
		for _, name := range hostNamesOn(c.before.Services[leaver].Spec, networkID) {
			lost[name] = true
		}
	}

	for _, svc := range c.after.Services {
		for _, name := range hostNamesOn(svc.Spec, networkID) {
			delete(lost, name)
		}
	}
	return lost
}

// callersAmong returns the services whose environment or command has one of some host names.
func (c stackChange) callersAmong(services []*store.Service, hosts map[string]bool) (callers []*store.Service) {
	names := namesByStack(c.neighbours)

	for _, svc := range services {
		stack := ledger.StackOf(svc.Spec)
		// Only those who may deploy a service see its environment. Anybody else could guess its values here, by choosing aliases.
		if !c.user.MayDeploy(stack) {
			continue
		}

		// A stack that has a "db" of its own reaches that one.
		isCalled := func(word string) bool { return hosts[word] && !names[stack].anywhere[word] }
		if slices.ContainsFunc(possibleHosts(svc.Spec), isCalled) {
			callers = append(callers, svc)
		}
	}
	return callers
}

// possibleHosts splits the values of a spec's environment, and its command, into words that could be host names.
func possibleHosts(spec *swarm.ServiceSpec) []string {
	container := spec.TaskTemplate.ContainerSpec
	if container == nil {
		return nil
	}

	texts := slices.Concat(container.Command, container.Args)
	for _, variable := range container.Env {
		_, value, _ := strings.Cut(variable, "=")
		texts = append(texts, value)
	}

	endsHost := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	return strings.FieldsFunc(strings.ToLower(strings.Join(texts, " ")), endsHost)
}

// hostNamesOn returns the host names of a service on a network, in lower case. It returns nil if the spec is nil, or not on that network.
func hostNamesOn(spec *swarm.ServiceSpec, networkID string) (names []string) {
	if spec == nil {
		return nil
	}

	for _, attachment := range spec.TaskTemplate.Networks {
		if attachment.Target != networkID {
			continue
		}
		for _, name := range slices.Concat([]string{spec.Name}, attachment.Aliases) {
			names = append(names, strings.ToLower(name))
		}
	}
	return names
}
