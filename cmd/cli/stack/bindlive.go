package stack

import (
	"context"
	"os"
	"strings"

	"skein/manager/api/project"
)

// markLiveData is for a deploy on the server. A folder such as ./postgres has files there because tasks have written them, so the plan
// must not warn that they are not uploaded.
func (d *Deployment) markLiveData(ctx context.Context, binds []project.Bind) {
	for i, b := range binds {
		_, isOversized := d.stack.oversized[b.Source]
		hasProjectFiles := len(b.Files)+len(b.Seeds) > 0 || isOversized
		isSettled := b.Data || b.Decided != ""
		if hasProjectFiles || isSettled || len(d.stack.bound[b.Source].writable) == 0 {
			continue
		}

		mounts := d.stack.deployedMounts(b.Source)
		if len(mounts) == 0 || !strings.HasPrefix(d.DaemonHost(), "unix://") {
			continue
		}
		entries, err := os.ReadDir(b.Source)
		if err != nil {
			continue // It is a single file, which keeps its warning.
		}

		var names []string
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
		binds[i].Data = d.tasksSeeCheckout(ctx, mounts, b.Source, names)
	}
}
