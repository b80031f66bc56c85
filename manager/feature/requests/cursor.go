package requests

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/requestspb"
	"skein/runtime/errkind"
)

// cursor is how far a client has read on each node. It goes by the nodes' indexes, so that a URL has room for a thousand.
// A node that inherits an index has another run, and so begins anew.
type cursor map[uint32]*requestspb.Position

const positionFormat = "%x.%x.%x"

// String is the form that parseCursor reads.
func (c cursor) String() string {
	var parts []string
	for _, index := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprintf(positionFormat, index, c[index].Run, c[index].Sequence))
	}
	return strings.Join(parts, "-")
}

func parseCursor(text string) (cursor, error) {
	c := cursor{}
	if text == "" {
		return c, nil
	}

	for part := range strings.SplitSeq(text, "-") {
		var index uint32
		position := &requestspb.Position{}
		if _, err := fmt.Sscanf(part, positionFormat, &index, &position.Run, &position.Sequence); err != nil {
			return nil, errkind.Invalid("invalid cursor %.50q: use the Cursor of the last result", text)
		}
		c[index] = position
	}
	return c, nil
}
