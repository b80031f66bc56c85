package supervisor

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// maxStored bounds the descriptors kept for the daemon: two DNS sockets for each container, and as many again for networks.
const maxStored = 4 * maxContainers

// fdStore keeps descriptors for the daemon while it restarts.
type fdStore struct {
	mu sync.Mutex
	m  map[string]int
}

// put takes the descriptor over, replacing one of the same name.
func (s *fdStore) put(name string, fds []int) error {
	if len(fds) != 1 || name == "" || len(name) > 256 {
		closeFDs(fds)
		return fmt.Errorf("store descriptor %q: want a name of at most 256 bytes and one descriptor: %w", name, errdefs.ErrInvalidArgument)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old, ok := s.m[name]
	if !ok && len(s.m) >= maxStored {
		closeFDs(fds)
		return fmt.Errorf("store descriptor %q: %d are kept already: %w", name, maxStored, errdefs.ErrResourceExhausted)
	}
	if ok {
		unix.Close(old)
	}
	s.m[name] = fds[0]
	return nil
}

func (s *fdStore) release(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	fd, ok := s.m[name]
	if !ok {
		return fmt.Errorf("stored descriptor %q: %w", name, errdefs.ErrNotFound)
	}
	delete(s.m, name)
	unix.Close(fd)
	return nil
}

// send answers with duplicates of all whose name has the prefix. It makes them frame by frame: a full node has no room for all at once.
func (s *fdStore) send(w *wire, prefix string) error {
	s.mu.Lock()
	var names []string
	for n := range s.m {
		if strings.HasPrefix(n, prefix) {
			names = append(names, n)
		}
	}
	s.mu.Unlock()
	slices.Sort(names)
	for {
		n := min(len(names), fdsPerMsg)
		found, fds, err := s.duplicate(names[:n])
		if names = names[n:]; err == nil {
			err = w.writeJSON(frameResponse, response{Names: found, More: len(names) > 0}, fds...)
		}
		closeFDs(fds)
		if err != nil || len(names) == 0 {
			return err
		}
	}
}

// duplicate skips names that were released meanwhile. The caller closes fds, also after an error.
func (s *fdStore) duplicate(names []string) (found []string, fds []int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		fd, ok := s.m[name]
		if !ok {
			continue
		}
		if fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 3); err != nil {
			return found, fds, fmt.Errorf("duplicate stored descriptor %q: %w", name, err)
		}
		found, fds = append(found, name), append(fds, fd)
	}
	return found, fds, nil
}
