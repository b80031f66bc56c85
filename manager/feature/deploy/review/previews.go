// This file finds the routes of a preview that show to everybody what production protects. A preview's data is throwaway, but its
// pages are production's. Skein does not copy the password, since whoever deploys previews could read its hash.

package review

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/previewstate"
)

const fixForOpenPreview = `Add "password" or "allow" to the file`

// openPreviewRoute is a route without protection, with the protected one that production has in its place.
type openPreviewRoute struct{ open, original *protection.Route }

func (r openPreviewRoute) String() string {
	return fmt.Sprintf("route %s is open to everybody, although production protects that service", r.open)
}

// openPreviewRisks names production's host, so that one flag serves a pipeline for all of its previews.
func (c *Change) openPreviewRisks() (risks []project.Risk) {
	for _, r := range c.openPreviewRoutes() {
		if c.opensNewly(r) {
			risks = append(risks, project.Risk{Name: r.original.Host, Cause: r.String(), Fix: fixForOpenPreview})
		}
	}
	return risks
}

// OpenPreviews names the open routes that no rule refuses.
func OpenPreviews(c *Change, to Reader) {
	for _, r := range c.openPreviewRoutes() {
		if !c.opensNewly(r) {
			to.Notice(project.Exposes, "%s. %s", r, fixForOpenPreview)
		}
	}
}

func (c *Change) opensNewly(r openPreviewRoute) bool {
	wasServed := len(protection.RoutesOf(c.Before.AllSpecs()...).At(r.open.Address)) > 0
	return c.Intent.BringsFiles() && !wasServed
}

func (c *Change) openPreviewRoutes() []openPreviewRoute {
	preview, isPreview := previewstate.Get(c.Cluster, c.Stack)
	if !isPreview {
		return nil
	}

	production := protection.RoutesOf(ledger.Capture(c.Cluster, preview.Of).AllSpecs()...)
	return findOpenPreviewRoutes(preview.Of, c.Stack, production, protection.RoutesOf(c.Target.AllSpecs()...))
}

// findOpenPreviewRoutes takes the names of the two stacks, and their routes.
func findOpenPreviewRoutes(of, stack string, production, preview protection.Routes) (found []openPreviewRoute) {
	for _, original := range production {
		service := stack + strings.TrimPrefix(original.Service, of)
		hasOwnGate := slices.ContainsFunc(preview, func(r *protection.Route) bool { return r.Service == service && r.Path == original.Path && r.Gated() })
		if !original.Gated() || hasOwnGate {
			continue
		}

		for _, open := range preview.Unguarded() {
			if open.Service == service && open.Overlaps(protection.Address{Host: open.Host, Path: original.Path}) {
				found = append(found, openPreviewRoute{open: open, original: original})
			}
		}
	}
	return found
}
