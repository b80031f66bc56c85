// Package lb deals backends to slots. A packet draws a slot at random; how many slots a backend holds is its share.
//
// Balance guarantees that shares differ by at most one and that as few slots as possible change hands when a backend comes or goes, so that
// one change of an endpoint rewrites about n/backends elements. The work is in proportion to those. Package overlay writes the result into the kernel.
package lb

// Class is the smallest of the ascending sizes that has room for n backends, or the greatest.
func Class(n int, sizes []int) int {
	for _, s := range sizes {
		if n <= s {
			return s
		}
	}
	return sizes[len(sizes)-1]
}

// Shares knows which slots each backend of one service holds. The zero value has no backends.
type Shares[T comparable] struct {
	backends map[T]*backend[T]
	byShare  map[int][]*backend[T] // by their number of slots; there are only a few different ones
	free     []int
	size     int
}

type backend[T comparable] struct {
	name     T
	added    int // how often
	slots    []int
	position int // in its list of byShare
}

// Len is the number of different backends.
func (s *Shares[T]) Len() int { return len(s.backends) }

// Add adds a backend, which gets its slots at the next Balance. One that is added twice has one share, and must be removed twice.
func (s *Shares[T]) Add(name T) {
	if s.backends == nil {
		s.backends = map[T]*backend[T]{}
		s.byShare = map[int][]*backend[T]{}
	}
	b := s.backends[name]
	if b == nil {
		b = &backend[T]{name: name}
		s.backends[name] = b
		s.list(b)
	}
	b.added++
}

// Remove undoes one Add.
func (s *Shares[T]) Remove(name T) {
	b := s.backends[name]
	b.added--
	if b.added == 0 {
		s.free = append(s.free, b.slots...)
		s.unlist(b)
		delete(s.backends, name)
	}
}

// Release forgets who holds which slot, because somebody else writes them. The next Balance reads all of them.
func (s *Shares[T]) Release() {
	if s.size == 0 {
		return
	}
	for _, b := range s.backends {
		s.setSlots(b, nil)
	}
	s.free, s.size = nil, 0
}

// Balance fills size slots, which it reads with holder and writes with assign. There must be a backend. With more backends than slots
// some get none.
func (s *Shares[T]) Balance(size int, holder func(slot int) T, assign func(slot int, backend T)) {
	if size != s.size {
		s.Release()
		s.size = size
		for slot := range size {
			s.free = append(s.free, slot)
		}
	}
	// A free slot that names a backend goes back to it. So nothing moves after a restart, or when a backend is removed and added again.
	var vacant []int
	regained := map[*backend[T]][]int{}
	for _, slot := range s.free {
		if b := s.backends[holder(slot)]; b != nil {
			regained[b] = append(regained[b], slot)
		} else {
			vacant = append(vacant, slot)
		}
	}
	for b, slots := range regained {
		s.setSlots(b, append(b.slots, slots...))
	}
	s.free = nil

	give := func(b *backend[T], slot int) {
		s.setSlots(b, append(b.slots, slot))
		assign(slot, b.name)
	}
	for _, slot := range vacant {
		poorest, _ := s.extremes()
		give(poorest, slot)
	}
	for {
		poorest, richest := s.extremes()
		last := len(richest.slots) - 1
		if len(poorest.slots) >= last {
			return
		}
		give(poorest, richest.slots[last])
		s.setSlots(richest, richest.slots[:last])
	}
}

// extremes returns a backend with the fewest slots and one with the most.
func (s *Shares[T]) extremes() (poorest, richest *backend[T]) {
	least, most := s.size, 0
	for share := range s.byShare {
		least = min(least, share)
		most = max(most, share)
	}
	return s.byShare[least][0], s.byShare[most][0]
}

func (s *Shares[T]) setSlots(b *backend[T], slots []int) {
	s.unlist(b)
	b.slots = slots
	s.list(b)
}

func (s *Shares[T]) list(b *backend[T]) {
	share := len(b.slots)
	b.position = len(s.byShare[share])
	s.byShare[share] = append(s.byShare[share], b)
}

func (s *Shares[T]) unlist(b *backend[T]) {
	share := len(b.slots)
	list := s.byShare[share]
	last := len(list) - 1
	if last == 0 {
		delete(s.byShare, share)
		return
	}
	list[b.position] = list[last]
	list[b.position].position = b.position
	s.byShare[share] = list[:last]
}
