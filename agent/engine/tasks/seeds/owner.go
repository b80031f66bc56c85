package seeds

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// Owner is a user and a group of the host. The zero value is root.
type Owner struct{ UID, GID int }

func (o Owner) isRoot() bool { return o == Owner{} }

// Create makes a missing folder for an owner, who also gets the files that Sync adds to it. It changes nothing that exists.
func (s *Store) Create(name string, owner Owner) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.createParents(name); err != nil {
		return err
	}
	if err := makeFolder(name, owner); err != nil || owner.isRoot() {
		return err
	}

	m, err := s.manifestOf(name)
	if err != nil {
		return err
	}
	m.Owner = owner
	return m.save(s.notePath(name))
}

// createParents makes the missing folders above one. They are root's, unless they begin in a folder that was created for somebody else.
func (s *Store) createParents(name string) error {
	var missing []string
	existing := filepath.Dir(name)
	for {
		if _, err := os.Lstat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append([]string{existing}, missing...)
		existing = filepath.Dir(existing)
	}

	m, err := s.manifestOf(existing)
	if err != nil {
		return err
	}
	for _, parent := range missing {
		if err := makeFolder(parent, m.Owner); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

func (s *Store) manifestOf(name string) (*manifest, error) {
	dir, err := openFolder(name)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return load(s.notePath(name), dir.identity())
}

// makeFolder works through a handle of the parent, so that no task can redirect the change of owner with a link.
func makeFolder(name string, owner Owner) error {
	parent, err := openFolder(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer parent.Close()
	return parent.mkdirFor(filepath.Base(name), owner)
}

func (f folder) mkdirFor(name string, owner Owner) error {
	if err := f.Mkdir(name, 0o755); err != nil || owner.isRoot() {
		return err
	}
	return f.Lchown(name, owner.UID, owner.GID)
}

// mkdirAllFor gives the owner only the folders that it has to make.
func (f folder) mkdirAllFor(name string, owner Owner) error {
	if name == "." || !f.lacks(name) {
		return nil
	}
	if err := f.mkdirAllFor(path.Dir(name), owner); err != nil {
		return err
	}
	if err := f.mkdirFor(name, owner); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil // A running task has just made it.
}
