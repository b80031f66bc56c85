package volumeservice

import (
	"context"

	"skein/agent/engine/record"
)

// ReportFirstFiles waits for the managers to know if a standalone container has given a named volume its first files. Until they do,
// they place a task with that volume on any node. A task needs no report, because it has claimed its volumes.
//
// The caller holds no lock: see volumesync.Syncer.ReportNow.
func (vs *Service) ReportFirstFiles(ctx context.Context, r record.Container) {
	if r.Task != "" {
		return
	}

	var names []string
	for _, v := range r.Volumes {
		if vs.hasUnreportedFiles(v.Name) {
			names = append(names, v.Name)
		}
	}
	if len(names) > 0 {
		vs.Sync.ReportNow(ctx, names...)
	}
}

func (vs *Service) hasUnreportedFiles(name string) bool {
	v, err := vs.cfg.Store.Get(name)
	if err != nil || !v.Tracked() || !vs.Sync.FilesAreNews(name, v.ID) {
		return false
	}
	empty, err := vs.cfg.Store.Empty(name)
	return err == nil && !empty
}
