package standbys

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"skein/manager/api/metric"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/shellquote"
)

// Status is how the standby copy of one volume is doing. Lists, alerts, metrics and doctor say what it says.
type Status struct {
	Volume, Stack string
	volume.Standby
	// Risk says why a failover needs --force now; "" if it does not.
	Risk string
}

// Statuses has one for each volume that has a standby copy, is to have one, or has failed over.
func Statuses(tx store.ReadTx, now time.Time) (all []Status) {
	forEachSet(tx, func(set *volumeSet) {
		all = append(all, set.statuses(now)...)
	}, func(name string, err error) {
		all = append(all, Status{Volume: name, Standby: volume.Standby{Problem: err.Error()}})
	})
	return all
}

func (s *volumeSet) statuses(now time.Time) (all []Status) {
	source, err := s.primary()
	var problem string
	if len(source) > 0 {
		problem = s.problem(source, now)
	} else if err != nil && s.policy != nil {
		problem = "it gets no standby copy: " + err.Error()
	}
	for _, name := range s.names {
		status := Status{Volume: name}
		status.PendingSpare = s.pendingSpare(name)
		s.addFailovers(&status)
		i := slices.Index(source.names(), name)
		if i >= 0 {
			s.addCopy(&status, source[i], source, now)
		}
		if i >= 0 || err != nil {
			status.Problem = problem
		}
		isToHaveCopy := i >= 0 && s.policy != nil
		if !isToHaveCopy && reflect.ValueOf(status.Standby).IsZero() {
			continue
		}
		if i >= 0 && len(source) > 1 {
			status.With = slices.Delete(source.names(), i, i+1)
		}
		all = append(all, status)
	}
	return all
}

func (s *volumeSet) addFailovers(status *Status) {
	r := s.records[status.Volume]
	if r.Failover != nil {
		status.FailedOver = s.describeFailover(status.Volume, *r.Failover)
	}
	for _, f := range r.Earlier {
		if text := s.describeFailover(status.Volume, f); text != "" {
			status.FailedOverBefore = append(status.FailedOverBefore, text)
		}
	}
}

func (s *volumeSet) addCopy(status *Status, cp *volumes.Copy, source primary, now time.Time) {
	status.Stack = cp.Stack
	status.Failover = leases.InForce(s.tx, cp.Node, cp.Name)
	if s.policy != nil && cp == source[0] && carriesQuorum(s.tx, cp.Node) {
		status.NoQuorum = fmt.Sprintf("it cannot fail over if node %s dies, because the managers lose their quorum with that node: move it to a worker, or have three managers", cp.Hostname)
	}
	r := s.records[cp.Name]
	standby := s.tx.Node(r.Node)
	if standby == nil || r.Handover != nil {
		return
	}
	status.Node = standby.Hostname
	status.NodeID = standby.Id
	status.Time = r.Time
	status.Sent = r.Sent
	status.Paused = r.Paused
	if !s.inOrder(source) || s.hasFailedDisk(source) {
		status.Loss = lossBetween(r.Time, s.writesUntil(source, now))
		status.Risk = s.manualFailoverReason(source, s.writesUntil(source, now))
	}
}

// problem returns what a person should look at, "" if there is nothing.
func (s *volumeSet) problem(source primary, now time.Time) string {
	switch {
	case s.isHandingOver():
		return s.records[source[0].Name].Error
	case s.policy == nil:
		return ""
	case s.whyTooOld(source.nodeID()) != "":
		return "its standby copy is not brought up to date: " + s.whyTooOld(source.nodeID())
	case !s.isUp(source.nodeID()):
		return s.outageProblem(source, "node "+source.hostname()+" is gone", now)
	case s.hasFailedDisk(source):
		what := "its disk on node " + source.hostname() + " has failed"
		return cmp.Or(s.outageProblem(source, what, now), what)
	case s.hasVanished(source):
		return s.outageProblem(source, "it is missing on node "+source.hostname(), now)
	case s.isHeld():
		return feature.HeldAdvice
	}
	return s.copyProblem(source, now)
}

func (s *volumeSet) outageProblem(source primary, what string, now time.Time) string {
	if why := s.manualFailoverReason(source, s.writesUntil(source, now)); why != "" {
		return fmt.Sprintf("%s, and the cluster does not fail over by itself: %s", what, why)
	}
	if !s.failsOverAutomatically() {
		return fmt.Sprintf(`%s, and automatic failover is off: run "skein volume failover %s"`, what, shellquote.Word(source[0].Name))
	}
	if until := s.outageOf(source).WaitUntil; until.After(now) {
		return fmt.Sprintf(`%s. The whole cluster has just started, so it waits for that node until %s. To fail over now, run "skein volume failover %s"`,
			what, formatTime(until), shellquote.Word(source[0].Name))
	}
	return s.records[source[0].Name].Error
}

func (s *volumeSet) copyProblem(source primary, now time.Time) string {
	r := s.records[source[0].Name]
	last, _ := s.newestSnapshot(source)
	next, err := s.chooseNode(source, now)
	retryAt := r.Timeouts.retryAt(*s.policy)
	switch {
	case err != nil && r.ToKeep != nil:
		return "it has no new standby copy yet: " + s.pendingSpare(source[0].Name)
	case err != nil:
		return "its standby copy has no place: " + err.Error()
	case s.whyTooOld(next.Id) != "":
		return "its standby copy is not brought up to date: " + s.whyTooOld(next.Id)
	case !s.isUp(next.Id):
		return fmt.Sprintf("node %s, which has its standby copy, is down", next.Hostname)
	case s.mayBeHalfReplaced(source):
		return fmt.Sprintf("after a restore it gets no standby copy until its service runs: start that when %s are of the same moment",
			strings.Join(source.names(), " and "))
	case r.Timeouts.Count > 1 && !retryAt.IsZero():
		return fmt.Sprintf("its standby copy was not brought up to date %d times in a row, and the next try waits until %s to spare the app: %s",
			r.Timeouts.Count, formatTime(retryAt), r.Error)
	case r.Error != "":
		return "its standby copy was not brought up to date: " + r.Error
	case s.bindWithData() != "":
		return "it cannot fail over: " + bindAdvice(s.bindWithData())
	case last.Node != "" && now.Sub(last.Time) > s.policy.MaxLoss:
		return fmt.Sprintf("its standby copy is from %s, and max-loss is %v: copying is too slow or stuck", formatTime(last.Time), s.policy.MaxLoss)
	case s.failsOverAutomatically() && s.policy.MaxLoss <= s.policy.Failover:
		return fmt.Sprintf("it can never fail over by itself: a silent node may write for the %v of its lease, and max-loss is %v. Raise max-loss", s.policy.Failover, s.policy.MaxLoss)
	}
	return ""
}

// Describe adds their standby copies to a list of volumes that is sorted by name, and marks the spares that have names of their own.
func Describe(tx store.ReadTx, list []volume.Volume) []volume.Volume {
	for _, s := range Statuses(tx, time.Now()) {
		i, found := slices.BinarySearchFunc(list, s.Volume, func(v volume.Volume, name string) int { return strings.Compare(v.Name, name) })
		if !found && s.PendingSpare == "" {
			continue
		}
		if !found {
			list = slices.Insert(list, i, volume.Volume{Name: s.Volume, Kind: volume.Named, Copies: []volume.Copy{}})
		}
		list[i].Standby = &s.Standby
	}
	for i := range list {
		markSpare(&list[i])
	}
	return list
}

func markSpare(v *volume.Volume) {
	_, _, isSpare := volume.ParseKeptName(v.Name)
	isUsed := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return len(cp.Users) > 0 })
	if !isSpare || isUsed {
		return
	}
	v.SpareOf, _, _ = volume.ParseSpareName(v.Name) // Only a former standby copy has this.
	for i, cp := range v.Copies {
		if cp.State == volume.Ready {
			v.Copies[i].State = volume.Spare
		}
	}
}

// Collect adds the metrics of standby copies.
func Collect(set *metric.Set, tx store.ReadTx) {
	for _, s := range Statuses(tx, time.Now()) {
		set.Add("skein_standby_ok", "1 unless a standby copy has a problem.", metric.Bool(s.Problem == ""), "volume", s.Volume)
		set.Add("skein_standby_timestamp_seconds", "The moment that a standby copy has; 0: there is none.", float64(max(0, s.Time.Unix())), "volume", s.Volume)
		set.Add("skein_standby_sent_bytes", "What the last round has sent.", float64(s.Sent), "volume", s.Volume)
		set.Add("skein_standby_pause_seconds", "How long the app was paused for the last round.", s.Paused.Seconds(), "volume", s.Volume)
	}
}
