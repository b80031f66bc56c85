package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/knownport"
	"skein/manager/api/project"
	"skein/manager/control/check"
	"skein/manager/feature/deploy/ledger"
)

// PublicPort is the port of a database, broker or debugger that is deployed without an address.
type PublicPort struct {
	Service string
	knownport.Private
}

func (p PublicPort) String() string { return fmt.Sprintf("port %s of %s", p.Private, p.Service) }

// publicDatabaseRisks is the one rule that judges a state. Closing the port unasked could lock out the clients that use it today.
func (c *Change) publicDatabaseRisks() (risks []project.Risk) {
	for _, port := range c.PublicPorts {
		risks = append(risks, project.Risk{
			Name:  NameToAllow(port.PortConfig),
			Cause: port.String() + " is open to everybody who can reach a node",
			Fix: fmt.Sprintf("Write %q to close it, or a node's private address in place of the loopback's. Write %q to keep it public",
				hostaddr.InFile(hostaddr.Loopback, port.PortConfig), hostaddr.InFile(hostaddr.Public, port.PortConfig)),
		})
	}
	return risks
}

// NameToAllow is the published port, or the container's if the cluster chooses that.
func NameToAllow(port swarm.PortConfig) string {
	return fmt.Sprint(cmp.Or(port.PublishedPort, port.TargetPort))
}

// openPortRisks refuses a new public port that leads past a route's password or allowlist.
func (c *Change) openPortRisks() (risks []project.Risk) {
	for _, spec := range c.Target.AllSpecs() {
		for _, way := range check.OpenPorts(spec) {
			if !wasOpen(c.Former, spec.Name, way.PortConfig) {
				risks = append(risks, project.Risk{Name: NameToAllow(way.PortConfig), Cause: way.String(), Fix: `Remove that port, or put "127.0.0.1:" before it`})
			}
		}
	}
	return risks
}

// wasOpen reports whether everybody could already reach what a service's port leads to. A password that is added beside it opens nothing.
func wasOpen(former ledger.Revision, service string, port swarm.PortConfig) bool {
	hasSameTarget := func(old swarm.PortConfig) bool { return old.TargetPort == port.TargetPort }
	isSamePort := func(old check.OpenPort) bool { return hostaddr.Key(old.PortConfig) == hostaddr.Key(port) }

	for _, old := range former.AllSpecs() {
		if old.Name == service && slices.ContainsFunc(check.PublicTCPPorts(old), hasSameTarget) {
			return true
		}
		if slices.ContainsFunc(check.OpenPorts(old), isSamePort) { // The service may have been renamed.
			return true
		}
	}
	return false
}
