package backuppb

import (
	"time"

	"skein/manager/api/backup"
)

// NameOf returns the name of the backup of the request's volume i. The leader names archives and the node names snapshots of restic, so
// both must arrive at the same.
func (r *SaveRequest) NameOf(i int, taken *Moment) backup.Name {
	name := backup.Name{Kind: backup.Volume, Subject: r.Volumes[i], Host: r.Host, Time: time.Unix(0, taken.GetTime()), Cluster: r.Cluster}
	if i < len(r.Identities) && i < len(taken.GetSizes()) {
		name.Facts = backup.Facts{Identity: r.Identities[i], Unpacked: taken.Sizes[i], Members: len(r.Volumes), Revision: r.Revision}
	}
	return name
}
