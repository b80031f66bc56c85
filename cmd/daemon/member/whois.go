package member

import "skein/manager/api/whois"

// WhoIs names this node and its cluster without asking another node.
func (c *Cluster) WhoIs() whois.Node {
	n := c.current()
	if n == nil {
		return whois.Node{}
	}
	// A manager that was just promoted has no state yet, and one that was just forced has no session yet. The other of the two knows.
	ofManager, _ := n.ownManager()
	return whois.Node{ID: n.id.NodeID(), ClusterID: n.id.ClusterID(), Generation: max(ofManager, n.agent.Generation())}
}
