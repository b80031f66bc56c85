package apps

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/certificate"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/diagnose"
	"skein/manager/feature/certificates"
	"skein/manager/feature/deploy"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/metrics"
	"skein/manager/store"
)

const (
	day = 24 * time.Hour

	diskSlack = 3 // percent below the threshold at which the alert ends

	rootNotice          = 30 * day
	defaultNodeLifetime = 90 * day // of certificates

	rollbackNotice = day         // a service that was rolled back is in order, but somebody should hear of it
	removedNotice  = time.Minute // likewise a first deploy that left no service
)

// cluster finds the conditions of all but services. Those of services must be known, since a failed deploy may point to one.
func (f *findings) cluster(tx store.ReadTx, view LeaderView, disk func(nodeID string) (used, size int64)) {
	f.recovery(view.Recovery)
	f.clones(tx, view.Clones)
	f.relays(view)
	if q := view.Quorum; health.LacksQuorumMargin(q.Voters, q.Reachable) {
		f.raise(ofCluster(health.QuorumMargin), "%d of %d managers are reachable: if one more fails, the cluster loses its quorum. See: skein node ls", q.Reachable, q.Voters)
	}
	threshold, _ := alert.DiskPercent(store.ClusterLabels(tx)[alert.LabelDisk]) // checked when it was set
	f.heldNodes(tx)
	for _, n := range tx.Nodes() {
		f.nodeDown(n)
		f.nodeUnfit(n)
		f.nodeTooOld(n)
		used, size := disk(n.Id)
		f.disk(n, used, size, threshold)
	}
	f.clusterCertificates(tx)
	f.data(tx)
	var ofRoutes []certificate.Status
	f.try(func() { ofRoutes = certificates.List(tx, f.now) }, health.Certificate)
	f.routeCertificates(ofRoutes)
	f.try(func() { f.addresses(tx, ofRoutes) }, health.NoReplica, health.PortTaken)
	f.try(func() {
		f.latestDeploys = deploy.Latest(tx)
		f.stuckDeploys = drive.Stuck(tx, f.latestDeploys, f.now)
		f.deploys(f.latestDeploys, judgedServices(tx))
	}, health.FailedDeploy)
}

func (f *findings) nodeDown(n *store.Node) {
	c := quietIfDrained(ofNode(health.NodeDown, n), n)
	switch state := n.Status.GetState(); {
	case state == "ready", n.IsHeld():
	case state == "down":
		c.State = health.Down
		if since := n.Status.GetSince(); since != 0 {
			c.DownSince = time.Unix(0, since).UTC()
		}
		f.raise(c, "node %s is down: %s", n.Hostname, cmp.Or(n.Status.Message, "no heartbeat"))
	default:
		f.doubt(c)
	}
}

func (f *findings) nodeUnfit(n *store.Node) {
	c := quietIfDrained(ofNode(health.NodeUnfit, n), n)
	switch {
	case n.Status.GetState() != "ready":
		f.doubt(c) // a node that falls silent has not recovered
	case len(n.Conditions()) > 0:
		f.raise(c, "node %s is %s", n.Hostname, n.Conditions().Verdict())
	}
}

// quietIfDrained takes the alert from the condition of a node that somebody is working on.
func quietIfDrained(c health.Condition, n *store.Node) health.Condition {
	if n.Availability == string(swarm.NodeAvailabilityDrain) {
		c.Alert = ""
	}
	return c
}

func (f *findings) disk(n *store.Node, used, size int64, threshold int) {
	switch c := ofNode(health.Disk, n); {
	case health.DiskIsFull(used, size, threshold):
		f.raise(c, "the disk of node %s is %d%% full, %s are free. Run on that node: skein system df", n.Hostname, 100*used/size, units.BytesSize(float64(size-used)))
	case size == 0 || health.DiskIsFull(used, size, threshold-diskSlack):
		f.doubt(c)
	}
}

func (f *findings) routeCertificates(list []certificate.Status) {
	for _, c := range list {
		a := condition(health.Certificate, "certificate", c.Name, c.Name, c.Stack)
		switch c.State {
		case certificate.Failed:
			a = f.raise(a, "the order of a certificate for %s failed: %s", c.Name, c.Reason)
			f.affect(f.usersOfCertificate(c), health.Certificate, a)
		case certificate.Expiring, certificate.Expired:
			a = f.raise(a, "certificate %s %s: %s", c.Name, f.expires(c.NotAfter), cmp.Or(c.Reason, "see skein certificate ls"))
			f.affect(f.usersOfCertificate(c), health.Certificate, a)
		case certificate.Ordering, certificate.Renewing:
			f.doubt(a)
		}
	}
}

func (f *findings) usersOfCertificate(c certificate.Status) (names []string) {
	for name, v := range f.services {
		if diagnose.UsesCertificate(v.svc.Spec, c) {
			names = append(names, name)
		}
	}
	return names
}

func (f *findings) clusterCertificates(tx store.ReadTx) {
	if end := metrics.RootExpiry(tx); !end.IsZero() && end.Sub(f.now) < rootNotice {
		f.raise(ofCluster(health.Certificate), "the cluster's root certificate %s. Replace it with: skein swarm ca --rotate", f.expires(end))
	}
	var spec swarm.Spec
	_ = json.Unmarshal(tx.Cluster().GetSpecJson(), &spec) // no spec, the default
	lifetime := cmp.Or(spec.CAConfig.NodeCertExpiry, defaultNodeLifetime)
	for _, n := range tx.Nodes() {
		if end := time.Unix(0, n.Tls.GetNotAfter()); end.Unix() > 0 && health.RenewalIsOverdue(end.Sub(f.now), lifetime) {
			f.raise(ofNode(health.Certificate, n), "the certificate of node %s was not renewed and %s. See the log of its daemon", n.Hostname, f.expires(end))
		}
	}
}

func (f *findings) expires(end time.Time) string {
	if end.Before(f.now) {
		return "expired at " + end.UTC().Format(time.RFC3339)
	}
	return "expires at " + end.UTC().Format(time.RFC3339)
}

// deploys looks at the latest deploy of each stack, and at the updates of services that were no part of it.
func (f *findings) deploys(latest map[string]project.Deploy, services []*store.Service) {
	exists := map[string]bool{}
	for _, svc := range services {
		stack := svc.Spec.Labels[api.StackLabel]
		exists[stack] = true
		if d, ok := latest[stack]; !ok || d.State.Done() && svc.UpdateStatus.GetStarted() > d.Ended.UnixNano() {
			f.update(svc)
		}
	}
	for name, d := range latest {
		switch a := condition(health.FailedDeploy, "stack", name, name, name); {
		case !d.State.Done():
			f.doubt(a)
		case d.State != project.Succeeded && (exists[name] || f.now.Sub(d.Ended) < removedNotice):
			cause := cmp.Or(d.Cause, &project.Cause{})
			a.State = health.Healthy // What it has left broken is a condition of a service.
			if v := f.services[cause.Service]; v != nil && v.State != health.Healthy {
				a.Cause = cmp.Or(v.Reasons[0].Cause, v.subject())
			}
			f.raise(a, "deploy %s %s: %.600s. See: skein deploy inspect %s", d.ID, d.State, cause.Message, d.ID)
		}
	}
}

func (f *findings) update(svc *store.Service) {
	a, status, failed := ofService(health.FailedDeploy, svc), svc.UpdateStatus, false
	switch swarm.UpdateState(status.GetState()) {
	case swarm.UpdateStateUpdating:
		f.doubt(a)
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		failed = true
	case swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackCompleted: // only a user's rollback leaves a previous spec
		failed = svc.Previous == nil && f.now.Sub(time.Unix(0, status.Started)) < rollbackNotice
	}
	if failed {
		a.State = health.Healthy // A paused update is also a reason of its service.
		f.raise(a, "the update of service %s failed: %.250s", svc.Name, status.Message)
	}
}
