package servicestatus

import (
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// GlobalNodes sorts the nodes by what a global service or job expects of them.
type GlobalNodes struct {
	// By id: the nodes that should run a task, and those on which its constraints or its platform end one now.
	Wanted, Excluded map[string]bool
	// Host names of nodes that suit the service. Silent ones are wanted too, and Down includes those that can start no task.
	Silent, Down, Paused []string
}

// NodesOfGlobal returns the nodes of a global service or job.
func NodesOfGlobal(tx store.ReadTx, svc *store.Service) GlobalNodes {
	nodes := GlobalNodes{Wanted: map[string]bool{}, Excluded: map[string]bool{}}
	req, err := placement.RequirementsOf(svc.Spec)
	if err != nil {
		return nodes
	}
	if placement.LacksPlatform(tx, req) {
		req.Platforms = nil
	}

	for _, rec := range tx.Nodes() {
		isUnfit := orchestrator.SuspendsGlobalTasks(rec.Conditions())
		switch n := placement.NodeOf(rec); {
		case !req.MatchesAll(&n):
			if n.State == scheduler.Ready && !isUnfit {
				nodes.Excluded[rec.Id] = true
			}
		case isUnfit, n.State == scheduler.Down, n.State == scheduler.Unknown && n.TooOld:
			nodes.Down = append(nodes.Down, rec.Hostname)
		case n.State == scheduler.Paused:
			nodes.Paused = append(nodes.Paused, rec.Hostname)
		case n.State == scheduler.Ready:
			nodes.Wanted[rec.Id] = true
		case n.State == scheduler.Unknown:
			// An update passes over it, while its old task may well serve. In the end it reports, or is marked down.
			nodes.Wanted[rec.Id] = true
			nodes.Silent = append(nodes.Silent, rec.Hostname)
		}
	}
	return nodes
}
