package site

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"
)

// LabelSwitchedBack of the cluster says that "skein upgrade" has set encryption=off to undo its own switch, so that nobody chose plain text.
// Both labels are removed once the cluster is plain again.
const LabelSwitchedBack = "machine.encryption-switched-back"

// ChosenEncryption returns what the owner of a cluster with these labels has chosen: "on", "off", or "" for nothing.
func ChosenEncryption(labels map[string]string) string {
	if labels[LabelEncryption] == "off" && labels[LabelSwitchedBack] != "" {
		return ""
	}
	return labels[LabelEncryption]
}

// KernelWireGuard is listed among the plugins of a node that encrypts in its kernel.
var KernelWireGuard = swarm.PluginDescription{Type: "WireGuard", Name: "kernel"}

// WithoutKernelWireGuard says what it costs to encrypt on a node that lacks the kernel module.
const WithoutKernelWireGuard = "the daemon encrypts, which is slower and cuts its containers off from other nodes while the daemon is stopped"

// HasKernelWireGuard reports whether a node would encrypt in its kernel.
func HasKernelWireGuard(n swarm.Node) bool {
	return slices.Contains(n.Description.Engine.Plugins, KernelWireGuard)
}
