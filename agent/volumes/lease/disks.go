package lease

import (
	"context"
	"maps"
	"time"

	"skein/runtime/aligned"
)

const probeEvery = 3 * time.Second

// disk is what is known of the disk of one leased volume.
type disk struct {
	probing bool
	failed  bool
}

// WatchDisks finds the leased volumes whose disk has failed, until ctx ends. Each renewal names them. The node goes on renewing their
// leases, because only the leader knows whether there is a standby copy to fail over to.
func (k *Keeper) WatchDisks(ctx context.Context, hasFailed func(volume string) bool) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(probeEvery):
			k.probeDisks(hasFailed)
		}
	}
}

// probeDisks waits for no probe, so a disk that hangs holds up neither a renewal nor the probe of another disk.
func (k *Keeper) probeDisks(hasFailed func(volume string) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.disks, func(name string, _ *disk) bool { return !k.isLeased(name) })
	for _, l := range k.leases {
		d := k.disks[l.Volume]
		if d == nil {
			d = &disk{}
			k.disks[l.Volume] = d
		}
		if !d.probing {
			d.probing = true
			go func() { k.noteProbe(d, hasFailed(l.Volume)) }()
		}
	}
}

func (k *Keeper) noteProbe(d *disk, failed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	d.probing = false
	if d.failed != failed {
		d.failed = failed
		k.Connected() // This renews at once, which tells the leader.
	}
}

func (k *Keeper) onFailedDisk() (volumes []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, d := range k.disks {
		if d.failed {
			volumes = append(volumes, name)
		}
	}
	return volumes
}
