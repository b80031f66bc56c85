package share

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/opencontainers/go-digest"
)

// errReset ends what others were following: the bytes so far were no good, or no more will come.
var errReset = errors.New("the blob is not arriving any more")

// arrival is a blob on its way into this node's content store. Others follow it.
type arrival struct {
	digest digest.Digest

	mu      sync.Mutex
	written int64         // bytes in the file
	resets  int           // how often the file began anew, or nothing more came
	done    bool          // the blob is whole
	changed chan struct{} // closed and replaced at each change
}

// arrive makes the arrival of a blob known until leave is called.
func (s *Share) arrive(d digest.Digest) (a *arrival, leave func(ok bool)) {
	a = &arrival{digest: d, changed: make(chan struct{})}
	s.mu.Lock()
	s.arrivals[d] = a
	s.mu.Unlock()
	select {
	case s.arrived <- struct{}{}:
	default:
	}
	return a, func(ok bool) {
		s.mu.Lock()
		delete(s.arrivals, d)
		s.mu.Unlock()
		a.update(func() {
			if a.done = ok; !ok {
				a.resets++
			}
		})
		s.Changed()
	}
}

func (s *Share) arriving(d digest.Digest) *arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.arrivals[d]
}

func (a *arrival) update(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	close(a.changed)
	a.changed = make(chan struct{})
}

// progress notes how many bytes are in the file. Fewer than before mean that it began anew.
func (a *arrival) progress(n int64) {
	a.update(func() {
		if n < a.written {
			a.resets++
		}
		a.written = n
	})
}

// reset cuts those who follow: nothing more comes from where it came.
func (a *arrival) reset() { a.update(func() { a.written, a.resets = 0, a.resets+1 }) }

func (a *arrival) offset() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.written
}

// state is what follow needs, with a channel that is closed at the next change.
func (a *arrival) state() (written int64, resets int, done bool, changed <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.written, a.resets, a.done, a.changed
}

// follow copies the blob from an offset on to w while it arrives. open opens its file once there is one.
func (a *arrival) follow(ctx context.Context, w io.Writer, at int64, open func() (io.ReaderAt, func() error, error)) error {
	_, began, _, _ := a.state()
	var file io.ReaderAt
	for {
		written, resets, done, changed := a.state()
		if resets != began {
			return errReset
		}
		if written > at {
			if file == nil {
				f, closeFile, err := open()
				if err != nil && !done { // it is whole and has no record yet: for a moment it is in neither place
					select {
					case <-changed:
						continue
					case <-ctx.Done():
						return context.Cause(ctx)
					}
				}
				if err != nil {
					return fmt.Errorf("follow %s: %w", a.digest, err)
				}
				defer closeFile() //nolint:errcheck // only read
				file = f
			}
			n, err := io.Copy(w, io.NewSectionReader(file, at, written-at))
			if at += n; err != nil {
				return err
			}
			if at < written {
				return errReset // the file is shorter than was reported
			}
			continue
		}
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
