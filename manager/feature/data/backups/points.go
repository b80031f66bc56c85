package backups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature/data/standbys"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/history"
	"skein/runtime/instant"
)

// pointList gathers members into recovery points, in the order in which they first appear.
type pointList struct {
	points history.History
	index  map[string]int
}

// add puts a member into the point with a key. p is that point without members, in case it is the first.
func (l *pointList) add(key string, p volume.Point, m volume.Member) *volume.Point {
	i, known := l.index[key]
	if !known {
		if l.index == nil {
			l.index = map[string]int{}
		}
		i = len(l.points)
		l.index[key] = i
		l.points = append(l.points, p)
	}
	l.points[i].Members = append(l.points[i].Members, m)
	return &l.points[i]
}

// pointsOnNodes returns the live copies, spares and standby copies.
func pointsOnNodes(tx store.ReadTx, now time.Time) history.History {
	var list pointList
	catalog := volumes.Open(tx, nil)
	for _, cp := range catalog.All() {
		original, _, isKept := volume.ParseKeptName(cp.Name)
		isOfProject := catalog.IsFolder(cp.Name) || isKept && catalog.IsFolder(original)
		if cp.Kind == volume.Bind && !isOfProject {
			continue
		}
		p := volume.Point{Kind: volume.LivePoint, Node: cp.Hostname, NodeID: cp.Node, State: catalog.State(cp)}
		member := volume.Member{Name: cp.Name, Identity: cp.Identity(), Size: cp.Size}
		if p.State == volume.Spare || isKept && len(cp.Users) == 0 {
			p.Kind = volume.SparePoint
			p.State = ""
			_, p.Time, _ = volume.ParseSpareName(cp.Name) // The name of any other spare says only when it was put aside.
			member.Identity = ""
		} else if !slices.Contains(catalog.Data(cp.Name), cp) {
			continue // It is empty, and no task has had it.
		}
		if p.State == volume.Ready && !catalog.InOrder(cp) {
			p.State = volume.Away
		}
		if p.State == volume.Ready {
			p.Time = now
		}
		owner := cp.Name
		if users := catalog.Users(cp); len(users) > 0 {
			p.Revision = users[0].Revision
			owner = fmt.Sprint(users[0].Id, cp.Users[users[0].Name])
		}
		list.add(fmt.Sprint(cp.Node, " ", p.State, " ", owner), p, member)
	}
	for _, s := range standbys.Statuses(tx, now) {
		if s.NodeID == "" {
			continue
		}
		member := volume.Member{Name: s.Volume, Size: -1}
		if sources := copies(catalog, s.Volume); len(sources) == 1 {
			member.Identity, member.Size = sources[0].Identity(), sources[0].Size
		}
		p := volume.Point{Kind: volume.StandbyPoint, Node: s.Node, NodeID: s.NodeID, Time: s.Time.Truncate(time.Millisecond), Loss: s.Loss, Risk: s.Risk}
		list.add("standby "+slices.Min(append([]string{s.Volume}, s.With...)), p, member)
	}
	return list.points
}

// momentOf is the same for the backups that were made together, and for their marks.
func momentOf(n backup.Name) string { return n.Host + " " + n.Time.UTC().Format(time.RFC3339Nano) }

// pointsInTarget returns the backups of one cluster among the files of a target. proven are the files that the store knows as verified,
// which is all there is to know of verifications by the first releases.
func pointsInTarget(files []backup.Backup, cluster string, proven map[string]volume.Proof) history.History {
	proofs := map[string]volume.Proof{}
	for _, f := range files {
		if f.Kind == backup.Verified && f.Cluster == cluster {
			proofs[momentOf(f.Name)] = volume.StrongerProof(proofs[momentOf(f.Name)], f.Proof)
		}
	}
	var list pointList
	members := map[string]int{}
	for _, f := range files {
		if f.Cluster != cluster || f.Kind != backup.Volume && f.Kind != backup.Dump {
			continue
		}
		key := momentOf(f.Name)
		p := volume.Point{Kind: volume.BackupPoint, Time: f.Time, Node: f.Host, Target: f.Target, Verified: proofs[key]}
		leastProof := volume.ProofStarted
		if f.Kind == backup.Dump {
			p.Kind, leastProof = volume.DumpPoint, volume.ProofOpened
			key += " " + f.Subject
		}
		member := volume.Member{Name: f.Subject, Identity: f.Facts.Identity, Size: f.Facts.Unpacked, File: f.File, Stored: f.Size}
		if member.Identity == "" {
			member.Size = -1
		}
		point := list.add(key, p, member)
		point.Revision = max(point.Revision, f.Facts.Revision)
		members[key] = max(members[key], f.Facts.Members)
		point.Missing = max(0, members[key]-len(point.Members))
		if how, isProven := proven[f.File]; isProven {
			point.Verified = cmp.Or(point.Verified, how, leastProof)
		}
	}

	for _, mark := range acceptances(files, cluster) {
		for i, p := range list.points {
			if precedes(p, mark) {
				list.points[i].NextAcceptance = instant.FirstDue(p.NextAcceptance, mark.Time)
			}
		}
	}
	return list.points
}

func acceptances(files []backup.Backup, cluster string) []backup.Backup {
	return slices.DeleteFunc(slices.Clone(files), func(f backup.Backup) bool { return f.Kind != backup.Accepted || f.Cluster != cluster })
}

// precedes reports whether a backup is an earlier one of the data that a mark is about. Backups without an identity go by their node.
func precedes(p volume.Point, mark backup.Backup) bool {
	isSameData := func(m volume.Member) bool {
		return m.Name == mark.Subject && m.Identity == mark.Facts.Identity && (m.Identity != "" || p.Node == mark.Host)
	}
	return p.Time.Before(mark.Time) && slices.ContainsFunc(p.Members, isSameData)
}

// spentAcceptances returns the marks that no backup precedes any more.
func spentAcceptances(points history.History, files []backup.Backup, cluster string) (spent []string) {
	for _, mark := range acceptances(files, cluster) {
		if !slices.ContainsFunc(points, func(p volume.Point) bool { return precedes(p, mark) }) {
			spent = append(spent, mark.File)
		}
	}
	return spent
}

// provenFiles returns those that were last verified in any target, with their proof if that is known.
func provenFiles(tx store.ReadTx) map[string]volume.Proof {
	proven := map[string]volume.Proof{}
	for _, key := range states.Names(tx, "") {
		// A document that does not decode must not stand in the way of a restore. The status of its volume names it.
		_ = store.Try(func() {
			st := states.Get(tx, key).Value
			for _, file := range st.Proven {
				proven[file] = st.Proof
			}
		})
	}
	return proven
}

// marksOf returns the files that mark any of some backups as verified.
func marksOf(points history.History, files []backup.Backup, cluster string) []string {
	moments := map[string]bool{}
	for _, p := range points {
		moments[momentOf(backup.Name{Host: p.Node, Time: p.Time})] = true
	}
	marks := map[string]bool{}
	for _, f := range files {
		if f.Kind == backup.Verified && f.Cluster == cluster && moments[momentOf(f.Name)] {
			marks[f.File] = true
		}
	}
	return slices.Sorted(maps.Keys(marks))
}
