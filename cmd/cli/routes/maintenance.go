// This file ends the maintenance of a path. "maintenance=off" means two things: it ends a route's own maintenance, and it exempts an open
// route from that of its host. Whoever does the first must not get the second too, or the path would stay open in the next maintenance.

package routes

import (
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/route"
)

const (
	maintenanceOption      = "maintenance"
	maintenanceOfAllRoutes = route.Label + "." + maintenanceOption
)

// isClosedPath reports whether a route is in a maintenance of its own, and may have another route above it.
func isClosedPath(l route.Numbered, r route.Route) bool {
	isClosed := func(have route.Route) bool { return have.Same(r) && have.Maintenance }
	return r.Path != "/" && slices.ContainsFunc(route.LenientOf(l), isClosed)
}

// endMaintenance gives a route the label that it had before its maintenance began: none, or the "off" of a Compose file.
func (e edits) endMaintenance(l route.Numbered, number int) error {
	spreadMaintenance(l)
	key := route.Key(number, maintenanceOption)
	delete(l, key)
	if e.revisions == nil {
		return nil
	}

	revisions, err := e.revisions()
	if err != nil {
		return fmt.Errorf("read what the route had before its maintenance: %w", err)
	}
	if before := valueBeforeMaintenance(revisions, key); before != "" {
		l[key] = before
	}
	return nil
}

// spreadMaintenance replaces a label that closes all routes by one for each, so that a route can be opened without an "off".
func spreadMaintenance(l route.Numbered) {
	value := l[maintenanceOfAllRoutes]
	if !route.BeginsMaintenance(maintenanceOfAllRoutes, value) {
		return
	}

	for _, r := range route.LenientOf(l) {
		if r.Maintenance {
			l[route.Key(l.Find(r), maintenanceOption)] = value
		}
	}
	delete(l, maintenanceOfAllRoutes)
}

// valueBeforeMaintenance returns the value that a label had before it was last turned on, or "" if it had none.
func valueBeforeMaintenance(revisions []endpoint.Revision, key string) string {
	for _, revision := range revisions {
		for _, change := range revision.Changes {
			turnsOn := route.BeginsMaintenance(key, change.New) && !route.BeginsMaintenance(key, change.Old)
			if change.Path == "Labels."+key && turnsOn {
				return change.Old
			}
		}
	}
	return ""
}

func listRevisions(d daemon.Client, cmd *cobra.Command, service string) (list []endpoint.Revision, _ error) {
	err := d.Get(cmd, "/skein/services/"+url.PathEscape(service)+"/revisions", &list)
	return list, err
}
