package stack

import (
	"fmt"
	"strings"

	"skein/manager/api/project"
)

// noteSharedNetwork is for a network_mode that is ignored. People join another container's network to send all traffic through its VPN.
func (s *Stack) noteSharedNetwork(key, mode string) {
	kind, other, _ := strings.Cut(mode, ":")
	if other == "" || kind != "service" && kind != "container" {
		return
	}

	effect := fmt.Sprintf("would connect directly from its node, past any VPN or firewall in %s", other)
	s.dropKey(key, "network_mode", effect, fmt.Sprintf("Run both programs in one container, or use %s as a proxy", other))
}

// Notices are those of the plan that only the files show: managers never see an ignored key.
func (d *Deployment) Notices() []project.PlanNotice {
	return d.stack.notices
}
