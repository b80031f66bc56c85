package binds

import (
	"os"
	"strings"
)

// This file tells a path below /tmp that a reboot has removed from one that has vanished in another way.

// currentBoot tells one run of the machine from the next. It is empty if the kernel does not say.
func currentBoot() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}

// bootToRecord returns the value of record.Boot for a path that exists.
func (t *Table) bootToRecord(path string) string {
	if !strings.HasPrefix(path, "/tmp/") {
		return ""
	}
	return t.boot
}

// noteBoot keeps record.Boot up to date with what is at a path. t.mu is held.
func (t *Table) noteBoot(path string, state State) {
	r, known := t.paths[path]
	before := r.Boot
	if state != Absent {
		r.Boot = t.bootToRecord(path)
	} else if r.Boot == t.boot {
		r.Boot = "" // It has vanished while the machine ran, which a later reboot must not explain away.
	}
	if !known || r.Boot == before {
		return
	}

	if err := t.set(path, &r); err != nil {
		t.log.Warn("note the boot in which a bind was seen", "path", path, "err", err) // The next look tries again.
	}
}

// ClearedByReboot returns the binds below /tmp that existed until the machine rebooted and are gone now, with the identities that they had.
func (t *Table) ClearedByReboot() map[string]Bind {
	cleared := map[string]Bind{}
	for _, path := range t.Paths() {
		t.mu.Lock()
		r := t.paths[path]
		t.mu.Unlock()

		isOfEarlierBoot := r.Boot != "" && t.boot != "" && r.Boot != t.boot
		if !isOfEarlierBoot {
			continue
		}
		if now, err := t.Look(path); err == nil && now.State == Absent && !now.Unmounted {
			cleared[path] = Bind{record: r, State: Absent}
		}
	}
	return cleared
}
