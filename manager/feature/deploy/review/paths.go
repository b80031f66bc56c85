// This file judges what nodes have said about their paths. The plan raises each doubt, and its caller asks the nodes.

package review

import (
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// PathCheck is a risk that depends on what the nodes of some tasks have.
type PathCheck struct {
	// Source is the path that the tasks bind.
	Source string
	// FormerNodes are asked beside the nodes of the planned tasks. They have had a path that those no longer bind.
	FormerNodes []*store.Node
	// IsAtRisk is to be called for each of these nodes, and Verdicts to get the results.
	IsAtRisk func(NodePaths) (bool, error)
	Verdicts []PathVerdict

	code project.RiskCode
	// needsProof has a node count as at risk if IsAtRisk fails. Otherwise it counts as safe.
	needsProof bool
	// risk takes a text such as "node a".
	risk func(nodes string) project.Risk
}

// NodePaths is one node's file system.
type NodePaths interface {
	Inspect(hostPath string, samples []project.FileSample) (*volumepb.PathAnswer, error)
}

// PathVerdict is the outcome of a PathCheck on one node.
type PathVerdict struct {
	Node     *store.Node
	IsAtRisk bool
	Err      error
}

// onNodes returns the rule that judges the checks with a code.
func onNodes(code project.RiskCode) func(*Change) []project.Risk {
	return func(c *Change) (risks []project.Risk) {
		for _, check := range c.PathChecks {
			if check.code != code {
				continue
			}
			if risk, found := check.judge(c.Client.BeforeBuilds); found {
				risks = append(risks, risk)
			}
		}
		return risks
	}
}

// judge finds the risk if any node is at risk. Before the builds no task has a node yet, so all must be.
func (c *PathCheck) judge(beforeBuilds bool) (_ project.Risk, found bool) {
	var hosts []string
	var unanswered string
	for _, v := range c.Verdicts {
		switch {
		case v.Err == nil && v.IsAtRisk:
			hosts = append(hosts, v.Node.Hostname)
		case v.Err != nil && c.needsProof && !beforeBuilds:
			hosts = append(hosts, v.Node.Hostname)
			unanswered = fmt.Sprintf(" (node %s could not be asked: %v)", v.Node.Hostname, v.Err)
		case beforeBuilds:
			return project.Risk{}, false
		}
	}
	if len(hosts) == 0 {
		return project.Risk{}, false
	}

	slices.Sort(hosts)
	nodes := "node " + hosts[0]
	if len(hosts) > 1 {
		nodes = "nodes " + shortList(hosts)
	}
	risk := c.risk(nodes)
	risk.Cause += unanswered
	return risk, true
}
