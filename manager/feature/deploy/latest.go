package deploy

import (
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// Latest returns the newest deploy of each stack, by the stack's name.
func Latest(tx store.ReadTx) map[string]project.Deploy {
	latest := map[string]project.Deploy{}
	for _, name := range ledger.Stacks.Names(tx, "") {
		if r := ledger.LoadLatest(tx, name); r != nil {
			latest[name] = r.Shown()
		}
	}
	return latest
}
