package route

import "cmp"

// LabelNodes is a label of nodes and of the cluster, "on" or "off"; the node's counts first. A node that is off does not listen for routes
// and gets no keys.
const LabelNodes = "skein.node.routes"

// Excluded reports whether the labels of a node and of its cluster turn routes off there.
func Excluded(node, cluster map[string]string) bool {
	return cmp.Or(node[LabelNodes], cluster[LabelNodes]) == "off"
}

// LabelRebooting is a label of a node that "skein machine reboot" works on. Its value is the availability that the node had before.
const LabelRebooting = "machine.rebooting"
