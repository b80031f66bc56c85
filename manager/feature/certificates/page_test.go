package certificates

import (
	"testing"

	users "skein/manager/api/account"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

func TestPageGetsACertificate(t *testing.T) {
	w := newWorld(t, false)
	w.enable()
	storetest.Commit(t, w.store, routestate.Pages.Put(routestate.PageName, users.Page{Host: shop}))
	w.issued(shop, 1)
	wantError(t, w.ask("DELETE /skein/certificates/{id}", shop, nil), "the web page")
}
