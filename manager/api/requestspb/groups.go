package requestspb

import (
	"cmp"
	"slices"
	"time"
)

// Nodes sum requests up in slices of time, and keep enough of them to cover SumPeriod.
const (
	SumSlice  = 30 * time.Second
	SumPeriod = 5 * time.Minute
)

// MaxCutPathsOfANode bounds the named groups of Reply.Cuts.
const MaxCutPathsOfANode = 32

// Groups adds groups up by their key and revision.
type Groups map[groupID]*Group

type groupID struct {
	key, serviceID string
	revision       uint64
}

// Add adds the figures of a group to those of a key, for the same revision.
func (groups Groups) Add(key string, more *Group) {
	if more.Requests == 0 {
		return
	}

	id := groupID{key: key, serviceID: more.ServiceId, revision: more.Revision}
	if groups[id] == nil {
		groups[id] = &Group{Key: key, ServiceId: more.ServiceId, Revision: more.Revision}
	}
	groups[id].add(more)
}

func (g *Group) add(more *Group) {
	g.Requests += more.Requests
	g.Errors += more.Errors
	g.Shed += more.Shed
	g.Total += more.Total
	g.AtTask += more.AtTask
	g.ReachedTask += more.ReachedTask
	g.Longest = max(g.Longest, more.Longest)
	g.CutWebsockets += more.CutWebsockets
	g.CutStreams += more.CutStreams
	g.CutResponses += more.CutResponses
}

// Cuts counts the responses of all kinds that a drain has cut.
func (g *Group) Cuts() uint64 { return g.CutWebsockets + g.CutStreams + g.CutResponses }

// Heaviest returns up to limit groups by their time at tasks and then their total time, followed by one without a key for all other requests.
func (groups Groups) Heaviest(limit int) []*Group {
	return groups.first(limit, func(a, b *Group) int {
		return cmp.Or(cmp.Compare(b.AtTask, a.AtTask), cmp.Compare(b.Total, a.Total))
	})
}

// MostCut is Heaviest by the responses that a drain has cut. WebSockets count last, because their clients lose the least.
func (groups Groups) MostCut(limit int) []*Group {
	return groups.first(limit, func(a, b *Group) int {
		return cmp.Or(cmp.Compare(b.CutResponses, a.CutResponses), cmp.Compare(b.CutStreams, a.CutStreams), cmp.Compare(b.CutWebsockets, a.CutWebsockets))
	})
}

func (groups Groups) first(limit int, compare func(a, b *Group) int) []*Group {
	var list []*Group
	other := &Group{}
	for _, g := range groups {
		if g.Key == "" {
			other.add(g)
		} else {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b *Group) int {
		return cmp.Or(compare(a, b), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.ServiceId, b.ServiceId))
	})

	kept := min(limit, len(list))
	for _, g := range list[kept:] {
		other.add(g)
	}
	if other.Requests == 0 {
		return list[:kept]
	}
	return append(list[:kept], other)
}
