package containers

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"skein/agent/engine/record"
)

// Load reads the records in the directory "containers" of stateDir. It changes nothing on disk.
func Load(stateDir string, log *slog.Logger) (*Table, error) {
	t := &Table{stateDir: stateDir, log: log, containers: map[string]*Entry{}, names: map[string]string{}, tasks: map[string]*Entry{}}
	dirs, err := os.ReadDir(filepath.Join(t.stateDir, "containers"))
	if err != nil {
		return nil, fmt.Errorf("read container records: %w", err)
	}
	for _, d := range dirs {
		r, damage, err := record.Read(t.Dir(d.Name()))
		switch {
		case !containerID.MatchString(d.Name()) || errors.Is(err, fs.ErrNotExist) || err == nil && r.ID != d.Name():
			continue // see RemoveOrphanDirs and AddLost
		case err != nil:
			r = record.Damaged(d.Name(), r, err)
		case damage != nil:
			t.log.Warn("container record is damaged; using its previous version", "container", r.Name, "reason", damage)
		}
		t.addStored(r)
	}
	return t, nil
}

// Names that we give to directories of containers, and to those of build steps, which have no record.
var (
	containerID = regexp.MustCompile(`^[0-9a-f]{64}$`)
	transientID = regexp.MustCompile(`^[0-9a-z]{25}$`)
)

// addStored adds a container that was found on disk. If its name is taken, it gets a suffix.
func (t *Table) addStored(r record.Container) {
	if r.Created.IsZero() {
		r.Created = time.Now().UTC()
		if st, err := os.Stat(t.Dir(r.ID)); err == nil {
			r.Created = st.ModTime().UTC()
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if other, taken := t.names[r.Name]; taken && other != r.ID {
		r.Name += "-" + r.ID[:12]
	}
	t.insert(r)
	if r.Damage != "" {
		t.log.Error("a container's record cannot be used", "container", r.Name, "id", r.ID, "reason", r.Damage)
	}
}

// ReplaceDrafts writes a record for each container that an older daemon left as a draft. A draft goes only when its record is on the disk.
func (t *Table) ReplaceDrafts() {
	for _, c := range t.All() {
		r := c.Record()
		if r.Damage != "" || !record.HasDraft(t.Dir(r.ID)) {
			continue
		}
		err := c.Update(func(*record.Container) {})
		if err == nil {
			err = record.RemoveDraft(t.Dir(r.ID))
		}
		if err != nil {
			t.log.Warn("cannot replace the draft of a container's record; will retry at the next start", "container", r.Name, "err", err)
		}
	}
}

// AddLost takes the ids of processes and root filesystems, and adds those without a record as damaged containers.
func (t *Table) AddLost(ids []string) {
	for _, id := range ids {
		if containerID.MatchString(id) && t.ByID(id) == nil && !record.HasDraft(t.Dir(id)) { // a torn draft is no loss
			t.addStored(record.Damaged(id, record.Container{}, fmt.Errorf("%s is missing", filepath.Join(t.Dir(id), record.FileName))))
		}
	}
}

// RemoveOrphanDirs deletes container directories without a record, left by an interrupted create or remove. Foreign files stay.
func (t *Table) RemoveOrphanDirs() error {
	parent := filepath.Join(t.stateDir, "containers")
	dirs, err := os.ReadDir(parent)
	if err != nil {
		return fmt.Errorf("read container records: %w", err)
	}
	for _, d := range dirs {
		name, path := d.Name(), filepath.Join(parent, d.Name())
		if t.ByID(name) != nil {
			continue
		}
		_, _, err := record.Read(path)
		if !d.IsDir() || !errors.Is(err, fs.ErrNotExist) || !containerID.MatchString(name) && !transientID.MatchString(name) {
			t.log.Warn("ignoring a path that is not a container directory", "path", path)
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove leftover files of container %s: %w", name, err)
		}
	}
	return nil
}
