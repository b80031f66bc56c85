package unwritten

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// writeEvents leaves out reads and changes of attributes. IN_CLOSE_WRITE is the only trace of a write through a memory mapping.
const writeEvents = unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE | unix.IN_DELETE_SELF | unix.IN_MOVE_SELF

// watch is one directory of a tree.
type watch struct {
	tree *tree
	name string
}

// watchBudget is the number of directories that a node watches. Each holds about a kilobyte of the kernel's memory, and apps that run as
// root draw on the same allowance.
func watchBudget() int {
	const most, smallestDefault = 30_000, 8192
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	allowed, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		allowed = smallestDefault
	}
	return min(most, allowed/2)
}

func (t *Tracker) addWatch(tr *tree, dirFD int, name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isTracked(tr) {
		return errWritten
	}
	if t.inotify == nil {
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
		if err != nil {
			return fmt.Errorf("inotify: %w", err)
		}
		t.inotifyFD = fd
		t.inotify = os.NewFile(uintptr(fd), "inotify")
		go t.readEvents(t.inotify)
	}
	id, err := unix.InotifyAddWatch(t.inotifyFD, pathOfHandle(dirFD), writeEvents)
	if err != nil {
		return fmt.Errorf("inotify: %w", err)
	}
	if other, isTaken := t.watches[int32(id)]; isTaken && other.tree != tr {
		return fmt.Errorf("it overlaps with %s", other.tree.dir)
	}
	t.watches[int32(id)] = watch{tree: tr, name: name}
	if len(t.watches) > t.maxWatches {
		return errTooLarge
	}
	return nil
}

// unwatch needs t.mu.
func (t *Tracker) unwatch(tr *tree) {
	for id, w := range t.watches {
		if w.tree == tr && !t.closed {
			_, _ = unix.InotifyRmWatch(t.inotifyFD, uint32(id)) // That of a deleted directory is gone already.
			delete(t.watches, id)
		}
	}
}

func (t *Tracker) readEvents(inotify *os.File) {
	buffer := make([]byte, 16<<10)
	for {
		length, err := inotify.Read(buffer)
		if err != nil {
			t.giveUp(err)
			return
		}
		for events := buffer[:length]; len(events) > 0; {
			var event unix.InotifyEvent
			start, _ := binary.Decode(events, binary.NativeEndian, &event) // The kernel returns whole events.
			end := start + int(event.Len)
			t.handle(event, unix.ByteSliceToString(events[start:end]))
			events = events[end:]
		}
	}
}

// giveUp makes everything count as written, since no further event will come.
func (t *Tracker) giveUp(err error) {
	if errors.Is(err, os.ErrClosed) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxWatches = 0
	for _, tr := range t.trees {
		t.drop(tr, err)
	}
}

func (t *Tracker) handle(event unix.InotifyEvent, base string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if event.Mask&unix.IN_Q_OVERFLOW != 0 {
		for _, w := range t.watches {
			t.compareSoon(w.tree)
		}
		return
	}
	w, isWatched := t.watches[event.Wd]
	if !isWatched {
		return
	}
	name := path.Join(w.name, base)
	isCreation := event.Mask&(unix.IN_CREATE|unix.IN_CLOSE_WRITE) != 0
	if isCreation && slices.Contains(w.tree.baseline.MountPoints, name) {
		t.compareSoon(w.tree) // A new directory needs a watch, and may have files by then.
		return
	}
	t.drop(w.tree, fmt.Errorf("%s has changed", name))
}
