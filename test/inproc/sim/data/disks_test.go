// This file breaks the disk under a database with a standby copy, while its machine stays up.

package data

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature/data/standbys"
	"skein/manager/store"
)

const keepsLease = "a full disk drops no writes"

const (
	deaf  defect = "nodes do not notice a dead disk"
	jumpy defect = "nodes take a full disk for a dead one"
)

// diskHasFailed is the probe of a leased volume's disk.
func (m *machine) diskHasFailed(string) (failed bool) {
	m.w.locked(func() {
		failed = m.suffers(api.NodeCondition_DISK_FAILED) && m.w.defect != deaf
		if m.w.defect == jumpy {
			failed = m.diskError() != nil
		}
	})
	return failed
}

// breakDisk lets a fault of the database's disk last for a time, in which the leader may change.
func (p *people) breakDisk(source *machine, verb string, length time.Duration, databaseExits bool) {
	end := time.Now().Add(length)
	p.locked(func() {
		source.breakFor(verb, length)
		if databaseExits {
			source.endContainers()
		}
	})
	if p.users.IntN(3) == 0 {
		time.Sleep(p.upTo(10 * time.Second))
		_ = p.changeLeader() // It cannot fail.
	}
	time.Sleep(time.Until(end))
}

// killDisk allows the failover as much time as that of a dead machine.
func (p *people) killDisk() error {
	source, _, err := p.protected()
	if err != nil {
		return err
	}
	p.breakDisk(source, "disk-dead", 2*leaseTime, true)
	p.expectFailoverFrom(source)
	return nil
}

func (p *people) expectFailoverFrom(source *machine) {
	if writer, _ := p.writer(); writer == nil || writer == source {
		var statuses []standbys.Status
		p.state.View(func(tx store.ReadTx) { statuses = standbys.Statuses(tx, time.Now()) })
		p.locked(func() {
			p.violate(failsOver, "the disk of %s is dead, and solo runs on no other node: %s", source.host, encode(statuses))
		})
	}
}

func (p *people) fillDisk() error {
	source, _, err := p.protected()
	if err != nil {
		return err
	}
	_, before := p.writer()
	databaseExits := p.users.IntN(2) == 0
	p.breakDisk(source, "disk-full", 4*leaseTime, databaseExits)
	writer := p.calmDown()
	p.locked(func() {
		if writer != source {
			p.violate(keepsLease, "solo does not run on %s, whose disk was only full", source.host)
		} else if before.ended && !databaseExits {
			p.violate(keepsLease, "solo was stopped while the disk of %s was full", source.host)
		}
	})
	return nil
}

// In this history the leader changes while it waits for the end of a dead disk's lease.
func TestDeadDiskFailsOverUnderNewLeader(t *testing.T) {
	story := func(p *people, _ uint64) {
		p.survives = true
		spec := p.spec("solo", soloVolume, 1)
		spec.TaskTemplate.ContainerSpec.Image = "v1"
		spec.Labels[volume.LabelStandby+".solo.every"] = "10s"
		spec.Labels[volume.LabelStandby+".solo.failover"] = leaseTime.String()
		p.must(spec)
		source := p.calmDown()
		p.locked(func() { source.breakFor("disk-dead", time.Hour) })
		p.locked(source.endContainers)
		time.Sleep(leaseTime / 2)
		_ = p.changeLeader() // It cannot fail.
		time.Sleep(2 * leaseTime)
		p.expectFailoverFrom(source)
	}
	if broken, trace := play(t, 1, "", map[string]int{}, story); broken != nil {
		t.Errorf("%s\n%s", trace, broken[0])
	}
}

// endContainers is the exit of the database at an error of its disk. The caller has the lock.
func (m *machine) endContainers() {
	for _, c := range m.containers {
		c.end()
	}
}
