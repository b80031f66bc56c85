package alerts

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/backup"
	"skein/manager/api/certificate"
	"skein/manager/api/project"
	"skein/manager/feature/certificates"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/standbys"
	"skein/manager/feature/deploy"
	"skein/manager/feature/metrics"
	"skein/manager/store"
	"skein/manager/store/decision"
)

const (
	day = 24 * time.Hour

	diskSlack = 3 // percent below the threshold at which the alert ends

	rootNotice = 30 * day
	nodeNotice = 7 * day // or a tenth of the lifetime; nodes renew before a fifth is left

	rollbackNotice = day         // a service that was rolled back is in order, but somebody should hear of it
	removedNotice  = time.Minute // likewise a first deploy that left no service

	maxMessage = 400 // characters
)

// findings are the conditions at one time, by nameOf.
type findings struct {
	now    time.Time
	raised map[string]alert.Alert
	kept   map[string]bool // those, and others that are no reason to fire, but not known to be over

	doubles doubles // that they were made of
}

func (f *findings) keep(a alert.Alert) { f.kept[nameOf(a)] = true }

func (f *findings) raise(a alert.Alert, format string, args ...any) {
	a.Object, a.Message = plain(a.Object), plain(fmt.Sprintf(format, args...))
	f.raised[nameOf(a)] = a
	f.keep(a)
}

// try runs a rule that reads documents. If one does not decode, no alert of the kind is known to be over.
func (f *findings) try(tx store.ReadTx, kind string, rule func()) {
	if err := store.Try(rule); err != nil {
		slog.Error("alerts of a kind are not checked", "kind", kind, "err", err)
		for _, name := range firing.Names(tx, kind+"/") {
			f.kept[name] = true
		}
	}
}

func plain(s string) string { return decision.OneLine(s, maxMessage) }

func ofCluster(kind string) alert.Alert {
	return alert.Alert{Kind: kind, ObjectType: "cluster", Object: "cluster"}
}

func ofNode(kind string, n *store.Node) alert.Alert {
	return alert.Alert{Kind: kind, ObjectType: "node", ObjectID: n.Id, Object: n.Hostname}
}

func ofService(kind string, s *store.Service) alert.Alert {
	return alert.Alert{Kind: kind, ObjectType: "service", ObjectID: s.Id, Object: s.Name, Stack: s.Spec.Labels[api.StackLabel]}
}

func (s server) find(q metrics.Quorum, now time.Time) *findings {
	f := &findings{now: now, raised: map[string]alert.Alert{}, kept: map[string]bool{}, doubles: s.doubles()}
	f.recovery(f.doubles.recovery)
	if q.Voters > 1 && q.Margin() <= 0 {
		f.raise(ofCluster(alert.QuorumMargin), "%d of %d managers are reachable: if one more fails, the cluster takes no changes. See: docker node ls", q.Reachable, q.Voters)
	}
	s.Store.View(func(tx store.ReadTx) {
		threshold, _ := alert.DiskPercent(store.ClusterLabels(tx)[alert.LabelDisk]) // checked when it was set
		for _, n := range tx.Nodes() {
			f.nodeDown(n)
			f.nodeUnfit(n)
			used, size := s.Disk(n.Id)
			f.disk(n, used, size, int64(threshold))
		}
		f.try(tx, alert.Volume, func() { f.volumes(tx) })
		f.try(tx, alert.VolumeSplit, func() { f.splits(tx) })
		f.try(tx, alert.Backup, func() { f.backups(backups.Statuses(tx, now)) })
		f.try(tx, alert.Standby, func() { f.standbys(standbys.Statuses(tx, now)) })
		f.try(tx, alert.Failover, func() { f.failovers(standbys.Statuses(tx, now)) })
		f.try(tx, alert.Certificate, func() { f.routeCertificates(certificates.List(tx, now)) })
		f.clusterCertificates(tx)
		f.clones(tx, f.doubles.clones)
		f.try(tx, alert.FailedDeploy, func() { f.deploys(deploy.Latest(tx), tx.Services()) })
	})
	list, err := s.Apps(now)
	if err != nil {
		s.Log.Error("services are judged only in part", "err", err)
	}
	for _, app := range list {
		for _, svc := range app.Services {
			f.service(svc, app.Stack, err == nil)
		}
	}
	return f
}

func (f *findings) nodeDown(n *store.Node) {
	switch a, state := ofNode(alert.NodeDown, n), n.Status.GetState(); {
	case state == "ready" || n.Availability == "drain":
	case state == "down":
		f.raise(a, "node %s is down: %s. See: skein why %[1]s", n.Hostname, cmp.Or(n.Status.Message, "no heartbeat"))
	default:
		f.keep(a)
	}
}

func (f *findings) nodeUnfit(n *store.Node) {
	switch a := ofNode(alert.NodeUnfit, n); {
	case n.Availability == "drain":
	case n.Status.GetState() != "ready":
		f.keep(a) // a node that falls silent has not recovered
	case len(n.Conditions()) > 0:
		f.raise(a, "node %s is %s. See: skein why %[1]s", n.Hostname, n.Conditions().Verdict())
	}
}

func (f *findings) disk(n *store.Node, used, size, threshold int64) {
	switch a := ofNode(alert.Disk, n); {
	case size > 0 && 100*used >= threshold*size:
		f.raise(a, "the disk of node %s is %d%% full, %s are free. See there: docker system df", n.Hostname, 100*used/size, units.BytesSize(float64(size-used)))
	case size == 0 || 100*used >= (threshold-diskSlack)*size:
		f.keep(a)
	}
}

func (f *findings) backups(list []backup.Status) {
	for _, s := range list {
		a, what := alert.Alert{Kind: alert.Backup, ObjectType: "volume", ObjectID: s.Name, Object: s.Name, Stack: s.Stack}, "volume "+s.Name
		if s.Kind == backup.Cluster {
			a.ObjectType, a.ObjectID, what = "cluster", s.Target, "the cluster's state in "+s.Target
		}
		if s.Problem != "" {
			f.raise(a, "%s: %.300s. See: skein backup status", what, s.Problem)
		}
	}
}

func (f *findings) routeCertificates(list []certificate.Status) {
	for _, c := range list {
		a := alert.Alert{Kind: alert.Certificate, ObjectType: "certificate", ObjectID: c.Name, Object: c.Name, Stack: c.Stack}
		switch c.State {
		case certificate.Failed:
			f.raise(a, "the order of a certificate for %s failed: %s", c.Name, c.Reason)
		case certificate.Expiring, certificate.Expired:
			f.raise(a, "certificate %s %s: %s", c.Name, f.expires(c.NotAfter), cmp.Or(c.Reason, "see skein certificate ls"))
		case certificate.Ordering, certificate.Renewing:
			f.keep(a)
		}
	}
}

func (f *findings) clusterCertificates(tx store.ReadTx) {
	if end := metrics.RootExpiry(tx); !end.IsZero() && end.Sub(f.now) < rootNotice {
		f.raise(ofCluster(alert.Certificate), "the cluster's root certificate %s. Replace it with: docker swarm ca --rotate", f.expires(end))
	}
	var spec swarm.Spec
	_ = json.Unmarshal(tx.Cluster().GetSpecJson(), &spec) // no spec, the default
	notice := min(nodeNotice, cmp.Or(spec.CAConfig.NodeCertExpiry/10, nodeNotice))
	for _, n := range tx.Nodes() {
		if end := time.Unix(0, n.Tls.GetNotAfter()); end.Unix() > 0 && end.Sub(f.now) < notice {
			f.raise(ofNode(alert.Certificate, n), "the certificate of node %s was not renewed and %s. See the log of its daemon", n.Hostname, f.expires(end))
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
		switch a := (alert.Alert{Kind: alert.FailedDeploy, ObjectType: "stack", ObjectID: name, Object: name, Stack: name}); {
		case !d.State.Done():
			f.keep(a)
		case d.State != project.Succeeded && (exists[name] || f.now.Sub(d.Ended) < removedNotice):
			f.raise(a, "deploy %s %s: %.250s. See: skein stack history %s", d.ID, d.State, cmp.Or(d.Cause, &project.Cause{}).Message, name)
		}
	}
}

func (f *findings) update(svc *store.Service) {
	a, status, failed := ofService(alert.FailedDeploy, svc), svc.UpdateStatus, false
	switch swarm.UpdateState(status.GetState()) {
	case swarm.UpdateStateUpdating:
		f.keep(a)
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		failed = true
	case swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackCompleted: // only a user's rollback leaves a previous spec
		failed = svc.Previous == nil && f.now.Sub(time.Unix(0, status.Started)) < rollbackNotice
	}
	if failed {
		f.raise(a, "the update of service %s failed: %.250s. See: skein why %[1]s", svc.Name, status.Message)
	}
}
