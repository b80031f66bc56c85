package snapshot

import (
	"bufio"
	"io"
	"sync"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protodelim"

	"skein/manager/api/volumepb"
)

// maxChange bounds one change: a path of maxDepth names, or a file's extended attributes.
const maxChange = 1 << 20

// place names a file of a walker's trees.
type place struct {
	tree uint32
	path string // empty: the root
}

func (p place) child(name string) place {
	if p.path != "" {
		name = p.path + "/" + name
	}
	return place{p.tree, name}
}

// set makes a change one of this place, and returns it.
func (p place) set(c *volumepb.Change) *volumepb.Change {
	c.Tree = p.tree
	c.Path = []byte(p.path)
	return c
}

// emitter writes changes. It is safe for concurrent use.
type emitter struct {
	mu sync.Mutex
	w  *bufio.Writer
}

func newEmitter(w io.Writer) *emitter { return &emitter{w: bufio.NewWriterSize(w, readBytes)} }

func (e *emitter) emit(at place, c *volumepb.Change) error {
	at.set(c)
	e.mu.Lock()
	defer e.mu.Unlock()
	_, err := protodelim.MarshalTo(e.w, c)
	return err
}

// writesTo turns the writes to a file into changes.
type writesTo struct {
	*emitter
	at place
}

func (w writesTo) WriteAt(p []byte, offset int64) (int, error) {
	return len(p), w.emit(w.at, &volumepb.Change{Op: volumepb.Change_WRITE, Number: offset, Data: p})
}

// eachChange reads changes up to the end of r.
func eachChange(r io.Reader, f func(*volumepb.Change) error) error {
	buffered := bufio.NewReaderSize(r, readBytes)
	for {
		c := &volumepb.Change{}
		err := protodelim.UnmarshalOptions{MaxSize: maxChange}.UnmarshalFrom(buffered, c)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = f(c)
		}
		if err != nil {
			return err
		}
	}
}

func withAttributes(op volumepb.Change_Op, st *unix.Stat_t) *volumepb.Change {
	seconds, nanoseconds := st.Mtim.Unix()
	return &volumepb.Change{Op: op, Mode: st.Mode, Uid: st.Uid, Gid: st.Gid, Seconds: seconds, Nanoseconds: nanoseconds}
}

func statOf(c *volumepb.Change) *unix.Stat_t {
	mtime := unix.Timespec{Sec: c.Seconds, Nsec: c.Nanoseconds}
	return &unix.Stat_t{Mode: c.Mode, Uid: c.Uid, Gid: c.Gid, Atim: mtime, Mtim: mtime}
}
