// Package decision keeps what the cluster decided by itself, and where it is to decide nothing.
package decision

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// Log has the decisions, under names that sort by time.
const Log store.Collection[api.Decision] = "decisions"

const maxReason = 1000 // characters

// Record is the change that stores a decision. It belongs into the transaction that carries the decision out.
func Record(d api.Decision) *api.Change {
	d.Time, d.Reason = d.Time.UTC(), OneLine(d.Reason, maxReason)
	return Log.Put(fmt.Sprintf("%019d-%.6x", d.Time.UnixNano(), sha256.Sum256(fmt.Append(nil, d))), d)
}

// OneLine makes at most limit printable characters of text that may come from a container: docker events prints it as it is.
func OneLine(s string, limit int) string {
	return strings.Join(strings.FieldsFunc(fmt.Sprintf("%.*s", limit, s), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}

// RecordAbout is Record for a decision about a service. It gives no change for one that is gone.
func RecordAbout(s *store.Service, now time.Time, action, reason string) []*api.Change {
	if s == nil {
		return nil
	}
	return []*api.Change{Record(About(s, now, action, reason))}
}

// About is a decision about a service.
func About(s *store.Service, now time.Time, action, reason string) api.Decision {
	return api.Decision{Time: now, Action: action, Object: s.Name, ServiceID: s.Id, Stack: s.Spec.Labels[api.StackLabel], Reason: reason}
}

// The actions of decisions about a run of a cron job. No other decision has one of them.
const (
	CronRun   = "run"
	CronRetry = "retry"
	CronFail  = "fail"
	CronSkip  = "skip"
)

// IsAboutCronRun goes by the action, so it also knows the decisions that older versions have stored.
func IsAboutCronRun(d api.Decision) bool {
	return slices.Contains([]string{CronRun, CronRetry, CronFail, CronSkip}, d.Action)
}

// List returns the decisions that are kept, the oldest first.
func List(tx store.ReadTx) []api.Decision {
	list := []api.Decision{}
	for _, d := range Log.List(tx, "") {
		list = append(list, d.Value)
	}
	return list
}

// Freezes has the services that were frozen by command, by id. A label would make a revision: that runs a job again, and the next deploy
// removes it.
const Freezes store.Collection[struct{}] = "frozen"

// Frozen reports whether the cluster, or the service if it is not nil, is to be left as it is. The answer changes with the cluster's
// record, with the service, and with a key for which FreezeOf is true.
func Frozen(tx store.ReadTx, s *store.Service) bool {
	if s != nil && (s.Spec.Labels[api.LabelFreeze] == "on" || tx.Document(Freezes.ID(s.Id)) != nil) {
		return true
	}
	if s != nil && (stopstate.IsStopped(tx, s) || stopstate.IsHeld(tx, s)) {
		return true
	}
	return store.ClusterLabels(tx)[api.LabelFreeze] == "on"
}

// FreezeOf reports whether a changed key says that a service was frozen or unfrozen, and returns its id.
func FreezeOf(k store.Key) (serviceID string, ok bool) { return Freezes.Name(k) }
