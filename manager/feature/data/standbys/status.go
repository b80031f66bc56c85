package standbys

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"skein/manager/api/metric"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
)

// Status is how the standby copy of one volume is doing. Lists, alerts, metrics and doctor say what it says.
type Status struct {
	Volume, Stack string
	volume.Standby
}

// Statuses has one for each volume that has a standby copy, is to have one, or has failed over.
func Statuses(tx store.ReadTx, now time.Time) (all []Status) {
	eachSet(tx, func(s *set) {
		list, err := s.primary()
		if err != nil && s.policy != nil {
			all = append(all, Status{Volume: s.policy.Volume, Standby: volume.Standby{Problem: "it gets no standby copy: " + err.Error()}})
		}
		if len(list) == 0 {
			return
		}
		problem := s.problem(list, now)
		for _, cp := range list {
			status := s.status(cp, problem)
			if s.policy == nil && reflect.ValueOf(status.Standby).IsZero() {
				continue
			}
			if status.Node != "" && !s.inOrder(list) {
				status.Loss = max(0, now.Sub(status.Time))
			}
			for _, other := range list {
				if other != cp {
					status.With = append(status.With, other.Name)
				}
			}
			all = append(all, status)
		}
	}, func(name string, err error) {
		all = append(all, Status{Volume: name, Standby: volume.Standby{Problem: err.Error()}})
	})
	return all
}

func (s *set) status(cp *volumes.Copy, problem string) Status {
	r := s.records[cp.Name]
	status := Status{Volume: cp.Name, Stack: cp.Stack, Standby: volume.Standby{Problem: problem, Failover: leases.InForce(s.tx, cp.Node, cp.Name)}}
	if n := s.tx.Node(r.Node); n != nil && r.Handover == nil {
		status.Node, status.NodeID, status.Time, status.Sent, status.Paused = n.Hostname, n.Id, r.Time, r.Sent, r.Paused
	}
	if f := r.Failover; f != nil {
		if old := s.catalog.On(cp.Name, f.From); old != nil && old.State == volume.Spare {
			status.FailedOver = fmt.Sprintf(`it has failed over at %s. What was written after %s is only in the spare copy on node %s. When you miss nothing, run "skein volume rm --force --node %[3]s %s"`,
				stamp(f.At), stamp(f.Time), old.Hostname, cp.Name)
		}
	}
	return status
}

func (s *set) problem(list []*volumes.Copy, now time.Time) string {
	failed := s.records[list[0].Name].Error
	last, _ := s.newest(list)
	switch {
	case s.handsOver():
		return failed
	case s.policy == nil:
		return ""
	case !feature.IsReady(s.tx.Node(list[0].Node)):
		if why := s.asks(list, now); why != "" {
			return fmt.Sprintf("node %s is gone, and the cluster does not fail over by itself: %s", list[0].Hostname, why)
		}
		return failed
	case s.held():
		return feature.HeldAdvice
	}
	next, err := s.choose(list, now)
	switch {
	case err != nil:
		return "its standby copy has no place: " + err.Error()
	case !feature.IsReady(next):
		return fmt.Sprintf("node %s, which has its standby copy, is down", next.Hostname)
	case failed != "":
		return "its standby copy was not brought up to date: " + failed
	case s.boundBind() != "":
		return "it cannot fail over: " + bindAdvice(s.boundBind())
	case last.Node != "" && now.Sub(last.Time) > s.policy.MaxLoss:
		return fmt.Sprintf("its standby copy is from %s, and max-loss is %v: the rounds take too long, or hang", stamp(last.Time), s.policy.MaxLoss)
	}
	return ""
}

// Describe adds their standby copies to a list of volumes.
func Describe(tx store.ReadTx, list []volume.Volume) []volume.Volume {
	for _, s := range Statuses(tx, time.Now()) {
		if i := slices.IndexFunc(list, func(v volume.Volume) bool { return v.Name == s.Volume }); i >= 0 {
			list[i].Standby = &s.Standby
		}
	}
	return list
}

// Collect adds the metrics of standby copies.
func Collect(set *metric.Set, tx store.ReadTx) {
	for _, s := range Statuses(tx, time.Now()) {
		set.Add("skein_standby_ok", "1 unless a standby copy has a problem.", metric.Bool(s.Problem == ""), "volume", s.Volume)
		set.Add("skein_standby_timestamp_seconds", "The moment that a standby copy has; 0: there is none.", float64(max(0, s.Time.Unix())), "volume", s.Volume)
		set.Add("skein_standby_sent_bytes", "What the last round has sent.", float64(s.Sent), "volume", s.Volume)
		set.Add("skein_standby_pause_seconds", "How long the app stood still for the last round.", s.Paused.Seconds(), "volume", s.Volume)
	}
}
