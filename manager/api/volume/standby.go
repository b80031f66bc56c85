package volume

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
	"skein/runtime/errkind"
)

// LabelStandby of a service, followed by .VOLUME.KEY, asks for a standby copy of one of its volumes.
const LabelStandby = "skein.standby"

// StandbyPolicy is how a standby copy is kept.
type StandbyPolicy struct {
	Volume string
	Every  time.Duration
	Freeze time.Duration
	// Failover is the duration of the writer's lease; 0: only a person fails over.
	Failover time.Duration
	// MaxLoss is the longest span of writes that a failover may lose without asking.
	MaxLoss time.Duration
}

// AutomaticFailover reports whether the cluster may fail over without a person.
func (p StandbyPolicy) AutomaticFailover() bool { return p.Failover > 0 }

// DefaultStandby has the defaults of what labels may leave out.
func DefaultStandby(volume string) StandbyPolicy { return standbyOf(nil, volume) }

func standbyOf(labels map[string]string, volume string) StandbyPolicy {
	return StandbyPolicy{
		Volume:   volume,
		Every:    setting.StandbyEvery.GetFor(labels, volume),
		Freeze:   setting.StandbyFreeze.GetFor(labels, volume),
		Failover: setting.StandbyFailover.GetFor(labels, volume),
		MaxLoss:  setting.StandbyMaxLoss.GetFor(labels, volume),
	}
}

// roundsOfLoss make the default of MaxLoss.
const roundsOfLoss = 10

// StandbyPolicies reads the labels of a service, by volume.
func StandbyPolicies(labels map[string]string) (list []StandbyPolicy, _ error) {
	names, err := WithPolicy(labels, LabelStandby)
	for _, name := range names {
		p := standbyOf(labels, name)
		if p.MaxLoss == 0 {
			// A node that is cut off writes on for up to two leases: one that its witness renews, and one after the witness is told to stop.
			p.MaxLoss = max(roundsOfLoss*p.Every, time.Minute) + 2*p.Failover
		}
		list = append(list, p)
	}
	return list, err
}

// CheckStandbys refuses a standby copy of what is no local volume of the service.
func CheckStandbys(spec *swarm.ServiceSpec) error {
	policies, _ := StandbyPolicies(spec.Labels) // checked with the labels
	for _, p := range policies {
		if !HasLocal(spec, p.Volume) {
			return errkind.Invalid("label %s.%.200s: the service mounts no local volume of that name: binds, volumes with a driver or a device, and "+
				"templates other than by {{.Task.Slot}} of a replicated service get no standby copy", LabelStandby, p.Volume)
		}
	}
	return nil
}

// Standby is how the standby copy of a volume is doing.
type Standby struct {
	Node   string        `json:",omitempty"` // host name; empty: there is no whole copy
	NodeID string        `json:",omitempty"`
	Time   time.Time     `json:",omitzero"`  // it has all that was written until then
	Sent   int64         `json:",omitempty"` // bytes of the last round, for all volumes that are copied together
	Paused time.Duration `json:",omitempty"`
	// Loss is the most that a failover to the standby copy would lose now. It is 0 while the source is in order, because the rest is sent first.
	Loss time.Duration `json:",omitempty"`
	// With lists the other volumes that are copied and fail over together with this one.
	With []string `json:",omitempty"`
	// Failover is after how long the cluster fails over by itself; 0: it does not, or not yet.
	Failover time.Duration `json:",omitempty"`
	Problem  string        `json:",omitempty"`
	// FailedOver says what the last failover has left in a spare copy, for as long as that exists.
	FailedOver string `json:",omitempty"`
	// FailedOverBefore says the same of earlier failovers, the oldest first.
	FailedOverBefore []string `json:",omitempty"`
	// NoQuorum says why no failover can work although the copy is in order.
	NoQuorum string `json:",omitempty"`
	// PendingSpare says where a standby copy of removed or replaced data waits to become a spare volume.
	PendingSpare string `json:",omitempty"`
}

// Handover says where some volumes are after a failover or a move.
type Handover struct {
	Volumes  []string
	From, To string   // host names
	Users    []string `json:",omitempty"`
	// Time is that of the standby copy, and Lost for how long at most the old node may have written after it. Both are zero if nothing is lost.
	Time time.Time     `json:",omitzero"`
	Lost time.Duration `json:",omitempty"`
	// Stopped is how long a move has kept tasks from running.
	Stopped time.Duration `json:",omitempty"`
	// Kept says why the old copies are still there, as spares.
	Kept string `json:",omitempty"`
	// Previous lists the spare volumes on the new node that have the standby copy as it was before a forced failover sent the last writes.
	Previous []string `json:",omitempty"`
	// LeftBehind says which data of the tasks has not gone along.
	LeftBehind string `json:",omitempty"`
}

// RoundLoss rounds a loss up to whole seconds, so that a message never understates it.
func RoundLoss(loss time.Duration) time.Duration {
	return (loss + time.Second - 1).Truncate(time.Second)
}
