// This file has the feature levels that decide what an entry of the log does. They are stored format, and stay for ever.
//
// A manager replays the log with today's code, and a small cluster has no snapshot, so it replays from its first entry. The log also has
// the transactions that were refused. Each must do now what it did then, or the state would differ from the one that was acknowledged.
// Live code never asks for these levels: a leader raises the cluster to api.MinLevel before it writes.

package store

import (
	"slices"

	"skein/manager/api"
)

const (
	// levelFirstRelease is the level at which the first release founded its clusters.
	levelFirstRelease = 4
	// Below levelImages, names of images and credentials of registries are refused.
	levelImages = 5
	// Below levelVolumeMoves, moves of volumes are refused, and a volume on a removed node lives there for ever.
	levelVolumeMoves = 5
	// Below levelDocuments, documents and new contents of a secret or config are refused.
	levelDocuments = 6
	// Below levelWaitReasons, a task that waits for a node has a text but no reason code.
	levelWaitReasons = 8
	// Below levelLineage, a service's lineage is dropped.
	levelLineage = 9
)

// level is the cluster's feature level. A store that has no cluster yet writes what every release reads.
func (s *state) level() uint32 { return max(levelFirstRelease, s.cluster.GetFeatureLevel()) }

// isBeforeFirstRelease reports whether an entry founds a cluster at a level that no release has had. The entry's level alone does not
// tell: earlier releases wrote level 1 for as long as their store was empty.
func isBeforeFirstRelease(e *api.Entry) bool {
	putsCluster := func(t *api.Txn) bool {
		return slices.ContainsFunc(t.Changes, func(c *api.Change) bool { return c.GetPutCluster() != nil })
	}
	return e.Level < levelFirstRelease && slices.ContainsFunc(e.Txns, putsCluster)
}
