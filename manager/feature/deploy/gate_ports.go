package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/knownport"
	"skein/manager/api/project"
	"skein/manager/control/check"
	"skein/manager/store"
)

// decidePrivatePorts gives a label to each port of a database, broker or debugger for which the file names no address.
func (p *planner) decidePrivatePorts(spec *swarm.ServiceSpec) {
	// The other commands keep Docker's default, and package revise keeps closed what is closed.
	if p.intent != project.IntentDeploy {
		return
	}

	deployed := p.before.Services[spec.Name].Spec
	for _, port := range hostaddr.Undecided(spec) {
		key := hostaddr.Key(port.PortConfig)
		subject := fmt.Sprintf("port %s of %s", port, spec.Name)
		isPublic := deployed != nil && hostaddr.Publishes(deployed, key) && hostaddr.Of(deployed.Labels, port.PortConfig) == nil
		if spec.Labels == nil {
			spec.Labels = map[string]string{}
		}

		// Nobody can allow anything for a preview, so its ports close.
		if !isPublic || !p.isGated() {
			spec.Labels[key] = hostaddr.Loopback
			p.noticeAbout(project.Informs, subject, adviceOnClosedPort)
			continue
		}

		// The label is there even if the plan is refused, so that the answer to a terminal's question leaves the plan's digest as it is.
		spec.Labels[key] = hostaddr.Public
		if deployed.Labels[key] == hostaddr.Public || slices.Contains(p.review.Allow, nameToAllow(port.PortConfig)) {
			p.noticeAbout(project.Informs, subject, `stays public on purpose. To close it, put "127.0.0.1:" before it`)
		}
		if deployed.Labels[key] != hostaddr.Public {
			p.addRisk(riskOfPublicPort(port, subject))
		}
	}
}

const adviceOnClosedPort = `published only on each node's loopback. Reach it with "skein port-forward". ` +
	`To open it, put a node's private address before it, or "0.0.0.0:" for everybody`

// riskOfPublicPort is the one risk that judges a state. Closing the port unasked could lock out the clients that use it today.
func riskOfPublicPort(port knownport.Private, subject string) project.Risk {
	return project.Risk{
		Name:  nameToAllow(port.PortConfig),
		Cause: subject + " is open to everybody who can reach a node",
		Fix: fmt.Sprintf("Write %q to close it, or a node's private address in place of the loopback's. Write %q to keep it public",
			hostaddr.InFile(hostaddr.Loopback, port.PortConfig), hostaddr.InFile(hostaddr.Public, port.PortConfig)),
	}
}

// nameToAllow is the published port, or the container's if the cluster chooses that.
func nameToAllow(port swarm.PortConfig) string {
	return fmt.Sprint(cmp.Or(port.PublishedPort, port.TargetPort))
}

// checkPortsAroundRoutes refuses a new public port that leads past a route's password or allowlist.
func (p *planner) checkPortsAroundRoutes(context.Context) error {
	var former revision
	p.view(func(tx store.ReadTx) { former = p.former(tx) })

	for _, spec := range p.target.allSpecs() {
		for _, way := range check.OpenPorts(spec) {
			if !wasOpen(former, spec.Name, way.PortConfig) {
				p.addRisk(project.Risk{Name: nameToAllow(way.PortConfig), Cause: way.String(), Fix: `Remove that port, or put "127.0.0.1:" before it`})
			}
		}
	}
	return nil
}

// wasOpen reports whether everybody could already reach what a service's port leads to. A password that is added beside it opens nothing.
func wasOpen(former revision, service string, port swarm.PortConfig) bool {
	hasSameTarget := func(old swarm.PortConfig) bool { return old.TargetPort == port.TargetPort }
	isSamePort := func(old check.OpenPort) bool { return hostaddr.Key(old.PortConfig) == hostaddr.Key(port) }

	for _, old := range former.allSpecs() {
		if old.Name == service && slices.ContainsFunc(check.PublicTCPPorts(old), hasSameTarget) {
			return true
		}
		if slices.ContainsFunc(check.OpenPorts(old), isSamePort) { // The service may have been renamed.
			return true
		}
	}
	return false
}
