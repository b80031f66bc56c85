package routes

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
)

// showIgnoredOptions names the nodes that serve a route, but are too old for some of its options.
func showIgnoredOptions(tx store.ReadTx, list []route.Status) {
	var older []string
	nodes, _ := serving(tx)
	for _, n := range nodes {
		if n.FeatureLevel < api.LevelQueues {
			older = append(older, n.Hostname)
		}
	}
	if len(older) == 0 {
		return
	}

	slices.Sort(older)
	ignores := strings.Join(abbreviate(older), ", ") + ": an older version ignores "
	for i, s := range list {
		if s.MaxConcurrency > 0 || s.BufferUploads {
			list[i].Problems = append(slices.Clip(s.Problems), ignores+"max-concurrency and buffer-uploads")
		}
		if len(s.ResponseHeaders) > 0 {
			list[i].Problems = append(slices.Clip(list[i].Problems), ignores+"response-headers")
		}
	}
}
