package machine

import (
	"net"
	"strings"
)

// tailscaleDevice returns the name of Tailscale's network device, or "" unless it is connected.
func tailscaleDevice() string {
	devices, _ := net.Interfaces() // Without the list, doctor only lacks one piece of advice.
	for _, device := range devices {
		if !strings.HasPrefix(device.Name, "tailscale") {
			continue
		}

		// After "tailscale down" the device stays, with at most a link-local address.
		addresses, _ := device.Addrs()
		for _, address := range addresses {
			if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
				return device.Name
			}
		}
	}
	return ""
}
