package routestate

import "skein/manager/store"

// The document of the cluster's ACME account, which package certificates writes.
const (
	ACMECollection = "acme"
	ACMEName       = "account"
)

// ACMESwitch reads the part of that document that proxies follow.
const ACMESwitch store.Collection[struct{ Enabled bool }] = ACMECollection

// OrdersCertificates reports whether ACME is on. With a document that does not decode, nothing is ordered.
func OrdersCertificates(tx store.ReadTx) (enabled bool) {
	err := store.Try(func() { enabled = ACMESwitch.Get(tx, ACMEName).Value.Enabled })
	return err == nil && enabled
}
