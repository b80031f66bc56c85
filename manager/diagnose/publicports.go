// This file finds databases, brokers and debuggers that are public, although nobody has said that they should be.

package diagnose

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
)

func (e *examination) checkPublicPorts() []Finding { return each(e.services, checkPublicPortsOf) }

func checkPublicPortsOf(s swarm.Service) (found []Finding) {
	for _, port := range hostaddr.Undecided(&s.Spec) {
		fix := run("skein service update --label-add {} {}", hostaddr.Key(port.PortConfig)+"="+hostaddr.Loopback, s.Spec.Name).
			WithNote("That closes it, and restarts nothing. To keep it public, give the label the value %s instead.", hostaddr.Public)
		if s.Spec.Labels[stackLabel] != "" {
			fix = fix.WithNote(`Write the same address before the port in the Compose file, as in "%s", or a deploy may open it again.`,
				hostaddr.InFile(hostaddr.Loopback, port.PortConfig))
		}
		found = append(found, problem("public-port", fix, "port %s is open to everybody who can reach a node", port))
	}
	return about("service "+s.Spec.Name, found...)
}
