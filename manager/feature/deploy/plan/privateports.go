package plan

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/review"
)

// decidePrivatePorts gives a label to each port of a database, broker or debugger for which the file names no address.
func (p *planner) decidePrivatePorts(spec *swarm.ServiceSpec) {
	// The other commands keep Docker's default, and package revise keeps closed what is closed.
	if p.Intent != project.IntentDeploy {
		return
	}

	deployed := p.before.Services[spec.Name].Spec
	for _, port := range hostaddr.Undecided(spec) {
		key := hostaddr.Key(port.PortConfig)
		subject := review.PublicPort{Service: spec.Name, Private: port}.String()
		isPublic := deployed != nil && hostaddr.Publishes(deployed, key) && hostaddr.Of(deployed.Labels, port.PortConfig) == nil
		if spec.Labels == nil {
			spec.Labels = map[string]string{}
		}

		// An upgrade must neither close the port nor refuse the unchanged file. See markKeptPorts for its label.
		if isPublic && deployed.Labels[key] == "" && port.IsNewlyListed() {
			p.NoticeAbout(project.Warns, subject, `stays open to everybody who can reach a node. To close it, put "127.0.0.1:" before it`)
			continue
		}

		// Nobody can allow anything for a preview, so its ports close.
		if !isPublic || !p.isGated() {
			spec.Labels[key] = hostaddr.Loopback
			p.NoticeAbout(project.Informs, subject, adviceOnClosedPort)
			continue
		}

		// The label is there even if the plan is refused, so that the answer to a terminal's question leaves the plan's digest as it is.
		spec.Labels[key] = hostaddr.Public
		if deployed.Labels[key] == hostaddr.Public || slices.Contains(p.Client.Allow, review.NameToAllow(port.PortConfig)) {
			p.NoticeAbout(project.Informs, subject, `stays public on purpose. To close it, put "127.0.0.1:" before it`)
		}
		if deployed.Labels[key] != hostaddr.Public {
			p.facts.PublicPorts = append(p.facts.PublicPorts, review.PublicPort{Service: spec.Name, Private: port})
		}
	}
}

// markKeptPorts labels the ports that decidePrivatePorts has left public, in a spec that is written anyway. The label alone must not
// be a change, since that would run the stack's hooks, and start a service that was scaled to 0.
func (p *planner) markKeptPorts(spec *swarm.ServiceSpec) {
	if p.Intent != project.IntentDeploy || p.isPreview {
		return
	}

	for _, port := range hostaddr.Undecided(spec) {
		spec.Labels[hostaddr.Key(port.PortConfig)] = hostaddr.Public
	}
}

const adviceOnClosedPort = `published only on each node's loopback. Reach it with "skein port-forward". ` +
	`To open it, put a node's private address before it, or "0.0.0.0:" for everybody`
