package dispatcher

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
)

func TestBlame(t *testing.T) {
	type says map[uint32][]uint32
	for _, c := range []struct {
		name               string
		nodes              uint32 // the first is the manager
		unheard, unreached says
		blocked            uint32
		want               []uint32
	}{
		{"inbound closed", 3, says{2: {1, 3}}, says{1: {2}, 3: {2}}, 0, []uint32{2}},
		{"outbound closed", 3, says{1: {2}, 3: {2}}, says{2: {1, 3}}, 0, []uint32{2}},
		{"the manager, both ways", 3, says{1: {2, 3}, 2: {1}, 3: {1}}, nil, 0, []uint32{1}},
		{"only one peer has noticed", 5, says{2: {1, 3, 4, 5}, 3: {2}}, nil, 0, []uint32{2}},
		{"two nodes, worker hears nothing", 2, says{2: {1}}, says{1: {2}}, 0, []uint32{2}},
		{"two nodes, manager hears nothing", 2, says{1: {2}}, says{2: {1}}, 0, []uint32{2}},
		{"one pair, one way", 4, says{2: {3}}, says{3: {2}}, 0, []uint32{2}},
		{"one pair, both ways", 4, says{2: {3}, 3: {2}}, nil, 0, []uint32{3}},
		{"one pair keeps its verdict", 4, says{2: {3}, 3: {2}}, nil, 2, []uint32{2}},
		{"better evidence changes it", 4, says{1: {3}, 2: {3}, 3: {1, 2}}, nil, 2, []uint32{3}},
		{"the smaller of two sites", 5, says{1: {3, 4, 5}, 2: {3, 4, 5}, 3: {1, 2}, 4: {1, 2}, 5: {1, 2}}, nil, 0, []uint32{1, 2}},
		{"a node has just returned", 3, says{1: {3}, 2: {3}}, nil, 0, nil},
		{"a dead node", 2, says{1: {3}, 2: {3}}, nil, 0, nil},
		{"one node accuses all", 3, says{3: {1, 2, 3}}, nil, 0, nil},
		{"firewalls drop only pings", 2, nil, says{1: {2}, 2: {1}}, 0, nil},
	} {
		ends := map[uint32]tunnelEnd{}
		for i := uint32(1); i <= c.nodes; i++ {
			ends[i] = tunnelEnd{index: i, manager: i == 1, blocked: i == c.blocked, facts: &api.NodeFacts{Unheard: c.unheard[i], Unreached: c.unreached[i]}}
		}
		if got := slices.Sorted(maps.Keys(blame(ends))); !slices.Equal(got, c.want) {
			t.Errorf("%s: blamed %v, want %v", c.name, got, c.want)
		}
	}
}

func TestPathVerdict(t *testing.T) {
	for _, c := range []struct {
		stage   api.Encryption
		seconds string // x: the node is blamed
		changes int
	}{
		{api.Encryption_OFF, "xxx.xxx.xxx", 0},
		{api.Encryption_OFF, "xxxx", 1},
		{api.Encryption_ON, "xxxxx", 0},
		{api.Encryption_ON, "xxxxxx", 1},
		{api.Encryption_STARTING, strings.Repeat("x", 15), 0},
		{api.Encryption_OFF, strings.Repeat("xxxx...............", 5), 1},
		{api.Encryption_OFF, "xxxx" + strings.Repeat(".", 21), 2},
	} {
		var verdict pathVerdict
		blocked, changes := false, 0
		for i, second := range c.seconds {
			if verdict.next(blocked, second == 'x', c.stage, time.Unix(int64(i), 0)) != blocked {
				blocked = !blocked
				changes++
			}
		}
		if changes != c.changes {
			t.Errorf("encryption %v, %s: %d changes, want %d", c.stage, c.seconds, changes, c.changes)
		}
	}
}
