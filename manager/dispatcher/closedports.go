// This file finds the services whose published ports lead nowhere, from what their nodes have reported already.

package dispatcher

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	// listenPatience is how long a task may run before it is expected to listen. Without a health check it counts as running after ten
	// seconds, whether it listens or not.
	listenPatience = 30 * time.Second
	// listenerWatch is for how long a node looks for the listeners of a task that has none.
	listenerWatch = 5 * time.Minute
)

// ClosedPorts are the published TCP ports of a service whose tasks listen on none of the targets.
type ClosedPorts struct {
	Ports []*api.PortConfig
	// ListensOn are the ports that the nodes have reported instead, ascending. A target among them is open only on loopback.
	ListensOn []uint32
	// Unknown says that no target is known to be open, and that the reports do not show them to be closed either. Nothing else is set then.
	Unknown bool
}

// ClosedPorts returns them by the service's id. It asks no node. It fails on a follower, and on a leader that is too busy to answer
// before ctx ends.
func (f *Front) ClosedPorts(ctx context.Context) (map[string]ClosedPorts, error) {
	d := f.Current()
	if d == nil {
		return nil, errTermEnded
	}

	found := map[string]ClosedPorts{}
	search := func(tx store.ReadTx) {
		now := time.Now()
		for _, svc := range tx.Services() {
			// Nearly all services end here, without a look at their tasks.
			if svc.Job() || !slices.ContainsFunc(svc.Ports, isTCP) || d.listeners.reachesTarget(svc) {
				continue
			}
			found[svc.Id] = d.closedPortsOf(tx, svc, now)
		}
	}
	if err := d.call(ctx, func() { d.cfg.Store.View(search) }); err != nil {
		return nil, err
	}
	return found, nil
}

func (d *Dispatcher) closedPortsOf(tx store.ReadTx, svc *store.Service, now time.Time) ClosedPorts {
	listensOn, known := d.reportedPorts(tx, svc, now)
	if !known {
		return ClosedPorts{Unknown: true}
	}

	// Nodes report no UDP sockets. Such a server may well work, beside a TCP port that it does not use.
	tcp := slices.DeleteFunc(slices.Clone(svc.Ports), func(p *api.PortConfig) bool { return !isTCP(p) })
	if len(tcp) < len(svc.Ports) && len(listensOn) == 0 {
		return ClosedPorts{Unknown: true}
	}
	return ClosedPorts{Ports: tcp, ListensOn: listensOn}
}

func isTCP(p *api.PortConfig) bool { return p.Protocol == "tcp" }

// reachesTarget reports whether some task of a service listens on one of its published TCP targets.
func (l *listeners) reachesTarget(svc *store.Service) bool {
	service := l.services[svc.Id]
	return service != nil && slices.ContainsFunc(svc.Ports, func(p *api.PortConfig) bool {
		return isTCP(p) && service.tasksByPort[p.Target] > 0
	})
}

// reportedPorts returns the ports on which the tasks of a service listen. They are known only if there are tasks, and the report of each
// is conclusive: any one of them may be the replica that serves, beside standbys.
func (d *Dispatcher) reportedPorts(tx store.ReadTx, svc *store.Service, now time.Time) (ports []uint32, known bool) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		isOnNode := t.State() >= api.TaskAssigned && t.State() <= api.TaskRunning
		if !isOnNode || t.Desired() > api.TaskRunning {
			return true
		}

		report := d.conclusiveReport(svc, t, now)
		ports = append(ports, allPortsOf(report)...)
		known = report != nil
		return known
	})

	slices.Sort(ports)
	return slices.Compact(ports), known
}

// conclusiveReport returns the report of a task if a target that it lacks is really closed, and otherwise nil.
func (d *Dispatcher) conclusiveReport(svc *store.Service, t store.TaskRef, now time.Time) *api.TaskListeners {
	age := now.Sub(time.Unix(0, t.Started()))
	if t.State() != api.TaskRunning || age < listenPatience {
		return nil
	}

	// A node without a session cannot say that a port has opened.
	if n := d.nodes[t.NodeID()]; n == nil || n.session == nil {
		return nil
	}

	// The node looks for the targets of the task's own version.
	if !slices.Equal(askedPorts(svc.Revs[t.Revision()]), askedPorts(svc.Spec)) {
		return nil
	}

	// A full report may have had no room for the target.
	report := d.listeners.reports[t.ID()]
	if len(report.GetPorts()) >= api.MaxListenerPorts {
		return nil
	}

	// A task without any port may be a standby that has taken over, or a slow server that has started, since its node last looked.
	if len(allPortsOf(report)) == 0 && age >= listenerWatch {
		return nil
	}
	return report
}

func allPortsOf(report *api.TaskListeners) []uint32 {
	return slices.Concat(report.GetPorts(), report.GetUndeclaredPorts(), report.GetOtherPorts())
}
