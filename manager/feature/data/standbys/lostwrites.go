package standbys

import (
	"fmt"
	"time"

	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// failover is remembered for as long as the copy that it has left behind exists, because only that has the lost writes.
type failover struct {
	From string // the id of the node
	// At is when it took place, and Time the moment of the standby copy.
	At, Time time.Time
	// Displaced is when the volume came back to that node, which gives the spare copy another name.
	Displaced time.Time `json:",omitzero"`
	// Aside is that name, once the node has reported it.
	Aside string `json:",omitempty"`
	// DiskFailed says that the disk of the old copy had failed.
	DiskFailed bool `json:",omitempty"`
	// Unreadable says that the old copy's disk could not be read, so that the cluster knows of no spare.
	Unreadable bool `json:",omitempty"`
}

// unreadableReport is for how long a failover is reported that has left no spare for a person to remove.
const unreadableReport = 24 * time.Hour

// asideWait is how long a node may take to report the new name of a spare copy. Without such a report, a person has adopted the spare.
const asideWait = 10 * time.Minute

func (r *record) addFailover(f failover) {
	if r.Failover != nil {
		r.Earlier = append(r.Earlier, *r.Failover)
	}
	r.Failover = &f
}

// tidyFailovers follows the copies that failovers have left behind, and forgets each failover whose copy is gone.
func (s *volumeSet) tidyFailovers(name string, now time.Time) {
	r := s.records[name]
	var earlier []failover
	for _, f := range r.Earlier {
		if s.followSpare(name, &f, now) {
			earlier = append(earlier, f)
		}
	}
	r.Earlier = earlier
	if r.Failover != nil && !s.followSpare(name, r.Failover, now) {
		r.Failover = nil
	}
}

// followSpare notes where the copy that a failover has left behind is now, and reports whether it may still exist.
func (s *volumeSet) followSpare(name string, f *failover, now time.Time) bool {
	if f.Aside != "" {
		return s.catalog.On(f.Aside, f.From) != nil
	}
	if f.Displaced.IsZero() {
		old := s.catalog.On(name, f.From)
		if old == nil {
			return f.Unreadable && now.Before(f.At.Add(unreadableReport))
		}
		f.Unreadable = false
		if old.State == volume.Spare {
			return true
		}
		f.Displaced = now.UTC()
	}
	f.Aside = s.firstAsideAfter(name, *f)
	return f.Aside != "" || now.Before(f.Displaced.Add(asideWait))
}

// firstAsideAfter returns the first copy of a volume that was put aside on the node of a failover since, "" if there is none.
func (s *volumeSet) firstAsideAfter(name string, f failover) string {
	for _, cp := range s.catalog.OfNode(f.From) { // They are in the order of their names, and so of their times.
		of, renamed, ok := volume.ParseAsideName(cp.Name)
		if ok && of == name && !renamed.Before(f.At.Truncate(time.Second)) {
			return cp.Name
		}
	}
	return ""
}

// describeFailover says where the writes are that a failover has lost, "" if no copy is known to have them.
func (s *volumeSet) describeFailover(name string, f failover) string {
	spare := s.catalog.On(name, f.From)
	if f.Aside != "" {
		spare = s.catalog.On(f.Aside, f.From)
	} else if !f.Displaced.IsZero() || spare != nil && spare.State != volume.Spare {
		return ""
	}
	if spare == nil && f.Unreadable {
		return fmt.Sprintf("it has failed over at %s. What was written after %s is only on the disk that has failed", formatTime(f.At), formatTime(f.Time))
	}
	if spare == nil {
		return ""
	}
	return fmt.Sprintf(`it has failed over at %s. What was written after %s is only in the spare copy on node %s. Once you no longer need those writes, run "skein volume rm --force --node %s %s"`,
		formatTime(f.At), formatTime(f.Time), spare.Hostname, shellquote.Word(spare.Hostname), shellquote.Word(spare.Name))
}
