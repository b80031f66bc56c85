// Package seeds copies files of a project into a folder that tasks may write to.
//
// The folder may hold data. So a file is replaced or removed only if this package has put it there and it is still as it was put, or
// if the caller knows its content to be the project's (File.Replaces). A file that somebody has deleted comes back only with another content.
// What was put is noted outside the folder, where no app stumbles on it.
package seeds

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"skein/agent/statefile"
)

// File is one file of the project.
type File struct {
	Mode     fs.FileMode
	UID, GID int
	Content  []byte
	// Replaces, if it is set, is the Conflict.Digest of a file that may be overwritten although this node has not written it.
	Replaces string
}

// Store has a node's notes of what it has copied. Its methods are safe for concurrent use.
type Store struct {
	dir string
	mu  sync.Mutex // tasks that share a folder start together
}

// New returns a store below a directory, which need not exist yet.
func New(dir string) *Store { return &Store{dir: dir} }

// manifest is the note of one folder.
type manifest struct {
	Folder string // its identity, which is another after it was deleted and made again
	Files  map[string]entry
	// Owner is whom this node has created the folder for.
	Owner Owner `json:",omitzero"`
	// Earlier has, by file, the digests of the last contents that were written. A restore may bring one of them back, also from a
	// backup that is older than every revision that the leader keeps.
	Earlier map[string][]string `json:",omitempty"`
}

const maxEarlier = 100

func (m *manifest) remember(name, sum string) {
	others := slices.DeleteFunc(m.Earlier[name], func(other string) bool { return other == sum })
	m.Earlier[name] = append(others[max(0, len(others)-maxEarlier+1):], sum)
}

type entry struct {
	// Put has the digest of what this package has written, and during a write that of the next content too.
	Put []string `json:",omitempty"`
	// Delivered is the digest of the project's content that the folder was last seen to have.
	Delivered string      `json:",omitempty"`
	Mode      fs.FileMode `json:",omitempty"`
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// Sync brings the files, by their names below a folder, up to date. It returns those whose new content it has withheld, since they hold
// somebody else's. unpacked says that a restore or a move has made the folder: the notes of its files are then on another node, or lost.
func (s *Store) Sync(path string, files map[string]File, unpacked bool) (withheld []string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir, err := openFolder(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	note := s.notePath(path)
	m, err := load(note, dir.identity())
	if err != nil {
		return nil, err
	}
	if err := m.removeOthers(dir, files); err != nil {
		return nil, err
	}
	writes, withheld := m.choose(dir, files, unpacked)
	// The intent is saved first. After a crash, a file with the new content would otherwise count as a task's for ever.
	if err := m.save(note); err != nil || len(writes) == 0 {
		return withheld, err
	}
	for _, name := range writes {
		file := files[name]
		err := dir.put(name, file, m.Owner, m.Files[name].Put)
		if errors.Is(err, fs.ErrExist) {
			withheld = append(withheld, name)
			continue
		}
		if err != nil {
			return withheld, err
		}
		sum := digest(file.Content)
		m.Files[name] = entry{Put: []string{sum}, Delivered: sum, Mode: file.Mode}
		m.remember(name, sum)
	}
	return withheld, m.save(note)
}

func (s *Store) notePath(folder string) string {
	return filepath.Join(s.dir, digest([]byte(folder))+".json")
}

func load(note, identity string) (*manifest, error) {
	m := &manifest{Files: map[string]entry{}, Earlier: map[string][]string{}}
	_, err := statefile.Read(note, func(b []byte) error { return statefile.Decode(b, 0, m) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if m.Folder != identity {
		m.Folder = identity
		m.Owner = Owner{}
		for name, e := range m.Files {
			m.Files[name] = entry{Put: e.Put, Mode: e.Mode}
		}
	}
	return m, nil
}

func (m *manifest) save(note string) error {
	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	// A restart that has nothing to copy must also work on a full disk.
	if saved, _ := os.ReadFile(note); slices.Equal(saved, content) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(note), 0o700); err != nil {
		return err
	}
	return statefile.Write(note, content)
}

// removeOthers removes the files that the project no longer has.
func (m *manifest) removeOthers(dir folder, files map[string]File) error {
	for name, e := range m.Files {
		if _, wanted := files[name]; wanted {
			continue
		}
		if dir.untouched(name, e.Put) {
			if err := dir.Remove(name); err != nil {
				return err
			}
		}
		delete(m.Files, name)
		delete(m.Earlier, name)
	}
	return nil
}

// choose returns the files that are to be written, and notes that intent.
func (m *manifest) choose(dir folder, files map[string]File, unpacked bool) (writes, withheld []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		e, sum := m.Files[name], digest(files[name].Content)
		interrupted := len(e.Put) > 1
		switch {
		case e.Delivered == sum && e.Mode == files[name].Mode && !interrupted:
		case dir.lacks(name) || dir.untouched(name, e.Put):
			e.Put = append(e.Put, sum)
			writes = append(writes, name)
		case unpacked && dir.untouched(name, []string{sum}):
			e = entry{Put: []string{sum}, Delivered: sum, Mode: files[name].Mode}
		case unpacked && e.Delivered == "" && dir.untouched(name, m.Earlier[name]):
			e.Put = append(slices.Clone(m.Earlier[name]), sum)
			writes = append(writes, name)
		case dir.untouched(name, []string{sum}):
			// It does not become ours: the folder may be the very checkout that was deployed, which a rollback must not edit.
			e = entry{Delivered: sum, Mode: files[name].Mode}
		case dir.untouched(name, []string{files[name].Replaces}):
			e.Put = []string{files[name].Replaces, sum}
			writes = append(writes, name)
		default:
			withheld = append(withheld, name)
		}
		m.Files[name] = e
	}
	return writes, withheld
}
