package containers

import (
	"time"

	"skein/agent/engine/record"
)

// draftTime is how long the record of a container with --rm is only a draft. Most such containers are gone by then.
const draftTime = 3 * time.Second

// isDraft reports whether the record need not be on the disk yet: a power loss would end and remove the container in any case, and it holds
// nothing that outlasts it. The caller holds c.mu.
func (c *Entry) isDraft() bool {
	r := &c.rec
	return !c.durable && r.HostConfig.AutoRemove && r.Task == "" && len(r.Volumes) == 0 && !r.Attached
}

// saveDraft writes the record without waiting for the disk, and has it settled later. The caller holds c.mu.
func (c *Entry) saveDraft(content []byte) error {
	if c.settling == nil {
		c.settling = time.AfterFunc(draftTime, c.settle)
	}
	return record.WriteDraft(c.table.Dir(c.rec.ID), content)
}

// settle replaces a draft by a record that is on the disk.
func (c *Entry) settle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone || c.removed || !c.drafted {
		return
	}
	c.durable = true
	if err := c.save(); err != nil {
		c.table.log.Warn("cannot sync a container's record; will retry at its next change", "container", c.rec.Name, "err", err)
	}
}

// removeDraft deletes the draft, if there is one. The caller holds c.mu.
func (c *Entry) removeDraft() error {
	if !c.drafted {
		return nil
	}
	if err := record.RemoveDraft(c.table.Dir(c.rec.ID)); err != nil {
		return err
	}
	c.drafted = false
	if c.settling != nil {
		c.settling.Stop()
	}
	return nil
}

// Settle syncs all records that are drafts. Versions of Skein without drafts find their containers after that.
func (t *Table) Settle() {
	for _, c := range t.All() {
		c.settle()
	}
}
