package routestate

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/route"
	"skein/manager/store"
)

// Pages has one document, PageName, while the managers serve the web page.
const (
	Pages    store.Collection[account.Page] = "page"
	PageName string                         = "settings"
)

// Page returns the settings of the web page. If they do not decode it counts as off: the routes of apps must not depend on them.
func Page(tx store.ReadTx) (p account.Page) {
	_ = store.Try(func() { p = Pages.Get(tx, PageName).Value })
	return p
}

// Sites lists the routes that a user may see and that can be asked, which those with a star cannot.
func Sites(s *store.Store, user *api.User) (sites []string) {
	s.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			for _, r := range route.Of(svc.Spec.Labels) {
				if user.MayRead(svc.Spec.Labels[api.StackLabel]) && !strings.Contains(r.Host, "*") {
					sites = append(sites, r.String())
				}
			}
		}
	})
	slices.Sort(sites)
	return slices.Compact(sites)
}
