package migrate

import (
	"time"

	"skein/manager/store"
)

// certificatePauses keeps visitors from ending a pause between two orders that a release before 0.13.0 has stored. Such a release did not
// record whether the CA had asked for the pause, and its failures have no AllowedFrom. So the pause is waited out, as the CA's would be.
var certificatePauses = documentStep("certificate-pauses", "acme-hosts", func(_ store.ReadTx, _ string, host fields) {
	failure := get[fields](host, "Failure")
	retryAt := get[time.Time](failure, "RetryAt")
	knowsLimits := failure["AllowedFrom"] != nil || failure["RefusedUntil"] != nil
	if knowsLimits || retryAt.IsZero() {
		return
	}

	failure.set("RefusedUntil", retryAt)
	host.set("Failure", failure)
})
