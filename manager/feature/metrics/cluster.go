// Package metrics is the leader's view of the cluster in figures: samples for Prometheus, read from the store at each scrape, and a short
// history of what tasks use, kept in memory. It writes nothing to the Raft log.
package metrics

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/metric"
	"skein/manager/feature/certificates"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
)

// Quorum counts the managers that have a vote.
type Quorum struct{ Voters, Reachable int }

// Margin is how many more managers may fail before the cluster takes no writes.
func (q Quorum) Margin() int { return q.Reachable - (q.Voters/2 + 1) }

// Collect adds the metrics of the cluster's objects. It leaves out those that need a document which does not decode, and returns the first
// such error.
func Collect(set *metric.Set, s *store.Store, q Quorum) error {
	set.Add("skein_cluster_managers", "Managers that have a vote.", float64(q.Voters))
	set.Add("skein_cluster_quorum_margin", "How many more managers may fail.", float64(q.Margin()))
	var services []*store.Service
	err := s.View(func(tx store.ReadTx) {
		services = tx.Services()
		collectCluster(set, tx)
		collectCertificates(set, tx)
	})
	for _, svc := range services { // a view each: writes wait for views
		err = cmp.Or(err, s.View(func(tx store.ReadTx) { collectService(set, tx, svc) }))
	}
	return err
}

func collectCluster(set *metric.Set, tx store.ReadTx) {
	set.Add("skein_cluster_feature_level", "The feature level.", float64(tx.Cluster().GetFeatureLevel()))
	for kind, n := range map[string]int{
		"node": len(tx.Nodes()), "service": len(tx.Services()), "task": tx.CountTasks(), "network": len(tx.Networks()),
		"secret": len(tx.Dependencies(store.KindSecret)), "config": len(tx.Dependencies(store.KindConfig)),
	} {
		set.Add("skein_cluster_objects", "Objects in the store, ended tasks included.", float64(n), "kind", kind)
	}
	for _, n := range tx.Nodes() {
		labels := nodeLabels(n)
		set.Add("skein_node_ready", "Whether the node is ready.", metric.Bool(n.Status.GetState() == "ready"), labels...)
		set.Add("skein_node_active", "Whether the node is neither paused nor drained.", metric.Bool(n.Availability == "active"), labels...)
	}
	for _, n := range tx.Networks() {
		set.Add("skein_network_services", "Services on the network.", float64(len(tx.ServicesUsing(n.Id))), "network", n.Name)
	}
}

func collectCertificates(set *metric.Set, tx store.ReadTx) {
	add := func(end time.Time, labels ...string) {
		if end.Unix() > 0 {
			set.Add("skein_certificate_expiry_timestamp_seconds", "When the certificate expires, in Unix time.", float64(end.Unix()), labels...)
		}
	}
	add(RootExpiry(tx), "kind", "root")
	for _, n := range tx.Nodes() {
		add(time.Unix(0, n.Tls.GetNotAfter()), "kind", "node", "name", n.Hostname, "node_id", n.Id)
	}
	for _, c := range certificates.List(tx, time.Now()) {
		add(c.NotAfter, "kind", c.Source, "name", c.Name)
	}
}

// RootExpiry is when the cluster's root certificate expires; zero if it has none.
func RootExpiry(tx store.ReadTx) time.Time {
	if block, _ := pem.Decode(tx.Cluster().GetCaCertPem()); block != nil {
		if root, err := x509.ParseCertificate(block.Bytes); err == nil {
			return root.NotAfter
		}
	}
	return time.Time{}
}

func collectService(set *metric.Set, tx store.ReadTx, svc *store.Service) {
	var pending, starting, running, desired int
	var restarts uint64
	for tasks := range serving.EachSlot(tx, svc.Id) {
		for _, t := range tasks {
			switch state := t.State(); {
			case state == api.TaskRunning && tx.Node(t.NodeID()).GetStatus().GetState() != "down":
				running++
			case state >= api.TaskRunning || t.Desired() > api.TaskComplete:
			case state < api.TaskAssigned:
				pending++
			default:
				starting++
			}
		}
		newest := tasks[len(tasks)-1]
		if newest.Desired() <= api.TaskComplete && newest.State() != api.TaskComplete {
			desired++
		}
		restarts += Restarts(tasks).GetAttempts()
	}
	if svc.Spec.Mode.Replicated != nil && !stopstate.IsStopped(tx, svc) {
		desired = adjusted.Replicas(tx, svc)
	}
	labels := []string{"service", svc.Name, "stack", svc.Spec.Labels[api.StackLabel]}
	for state, n := range map[string]int{"pending": pending, "starting": starting, "running": running} {
		set.Add("skein_service_tasks", "Tasks that wait for a node, start, or run.", float64(n), append(labels, "state", state)...)
	}
	update := swarm.UpdateState(svc.UpdateStatus.GetState())
	set.Add("skein_service_desired_tasks", "Tasks that should run.", float64(desired), labels...)
	set.Add("skein_service_restarts", "Restarts in the current slots since the tasks' spec last changed.", float64(restarts), labels...)
	set.Add("skein_service_revision", "The number of the current revision.", float64(svc.Revision), labels...)
	set.Add("skein_service_updating", "Whether an update or rollback is under way.", metric.Bool(update == swarm.UpdateStateUpdating || update == swarm.UpdateStateRollbackStarted), labels...)
}

// Restarts returns those of a slot, nil for none. A slot that never had a second task costs no allocation.
func Restarts(slot []store.TaskRef) *api.Restarts {
	if len(slot) == 1 && slot[0].StartAfter() == 0 {
		return nil
	}
	return slot[len(slot)-1].Task().Restarts
}
