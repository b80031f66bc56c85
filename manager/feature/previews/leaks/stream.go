// This file looks for production's credentials in files that are too large to hold in memory, or to read as settings.

package leaks

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
)

const chunkBytes = 256 << 10

// Searcher finds the credentials that Find looks for in any text. It is not safe for concurrent use.
type Searcher struct {
	sought []credential
	// overlap is how much of a chunk is searched again with the next, so that no value is missed at their border.
	overlap int
	buffer  []byte
}

type credential struct {
	source string
	value  []byte
}

// NewSearcher returns nil if production has nothing to look for. allowed is that of Find.
func NewSearcher(production Stack, allowed []string) *Searcher {
	var s Searcher
	for value, original := range production.usesByValue() {
		if !isAllowed(original, allowed) && isSearched(value, original) {
			s.sought = append(s.sought, credential{source: original[0].source, value: []byte(value)})
			s.overlap = max(s.overlap, len(value)-1)
		}
	}
	if len(s.sought) == 0 {
		return nil
	}

	s.buffer = make([]byte, s.overlap+chunkBytes)
	return &s
}

// Search returns the sorted sources of the credentials that a file has. See Leak.Source.
func (s *Searcher) Search(file io.Reader) ([]string, error) {
	found := map[string]bool{}
	filled := 0
	for {
		n, err := file.Read(s.buffer[filled:])
		filled += n
		isAtEnd := errors.Is(err, io.EOF)
		if err != nil && !isAtEnd {
			return nil, err
		}
		if !isAtEnd && filled < len(s.buffer) {
			continue
		}

		for _, c := range s.sought {
			if bytes.Contains(s.buffer[:filled], c.value) {
				found[c.source] = true
			}
		}
		if isAtEnd {
			return slices.Sorted(maps.Keys(found)), nil
		}
		filled = copy(s.buffer, s.buffer[filled-s.overlap:])
	}
}
