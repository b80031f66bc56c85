// Package levels decides when a cluster uses new kinds of stored records: its feature level.
//
// The level never goes down, and managers of versions that do not know it stop. So it rises some time after the last manager of an older version
// was replaced, or when a person says so; until then that version can return. When it is due is in the cluster's record, which every leader goes by.
// The package is pure. Who uses it: package manager while it leads, and package control for people.
package levels

import (
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
)

// Hold is how long a cluster waits with a new level.
const Hold = 24 * time.Hour

// Known is the highest level that every manager knows, at most own: the members of the group, and the nodes that are about to become one. A node
// that has not said what it knows, knows the first.
func Known(tx store.ReadTx, member func(nodeID string) bool, own uint32) uint32 {
	level := own
	for _, n := range tx.Nodes() {
		if n.FeatureLevel < level && (n.Role == api.RoleManager || member(n.Id)) {
			level = max(1, n.FeatureLevel)
		}
	}
	return level
}

// Next is the cluster's record as it should be now that all managers know a level, nil if it is; and when to ask again, zero: when they know another.
func Next(c *store.Cluster, known uint32, now time.Time) (next *api.ClusterRecord, again time.Time) {
	hold := c.LevelHold
	switch {
	case known <= c.FeatureLevel:
		if hold == nil {
			return nil, time.Time{}
		}
		next = proto.Clone(c).(*api.ClusterRecord)
		next.LevelHold = nil
	case hold.GetLevel() != known: // or there is none
		next, again = Delay(c, known, now.Add(Hold)), now.Add(Hold)
	case now.UnixNano() < hold.Until:
		return nil, time.Unix(0, hold.Until)
	default:
		next = Raise(c, known)
	}
	return next, again
}

// Raise is the cluster's record with a new level.
func Raise(c *store.Cluster, level uint32) *api.ClusterRecord {
	next := proto.Clone(c).(*api.ClusterRecord)
	next.FeatureLevel, next.LevelHold = level, nil
	return next
}

// Delay is the cluster's record with a new level that is due then.
func Delay(c *store.Cluster, level uint32, until time.Time) *api.ClusterRecord {
	next := proto.Clone(c).(*api.ClusterRecord)
	next.LevelHold = &api.LevelHold{Level: level, Until: until.UnixNano()}
	return next
}
