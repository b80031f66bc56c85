package store_test

import (
	"testing"

	"skein/manager/store/adjusted"
	"skein/manager/store/appvars"
	"skein/manager/store/canarystate"
	"skein/manager/store/decision"
	"skein/manager/store/dependson"
	"skein/manager/store/previewstate"
	"skein/manager/store/routestate"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
)

// TestGoldenDocuments checks the exported collections that lie beside the store. Each other collection is checked in its own package.
func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, adjusted.Scales)
	storetest.CheckGolden(t, adjusted.Resizes)
	storetest.CheckGolden(t, adjusted.Sleepers)
	storetest.CheckGolden(t, appvars.Stacks)
	storetest.CheckGolden(t, canarystate.States)
	storetest.CheckGolden(t, decision.Log)
	storetest.CheckGolden(t, decision.Freezes)
	storetest.CheckGolden(t, previewstate.Records)
	storetest.CheckGolden(t, previewstate.MaskingHooks)
	storetest.CheckGolden(t, previewstate.SharedCredentials)
	storetest.CheckGolden(t, routestate.Pages)
	storetest.CheckGolden(t, routestate.Certificates)
	storetest.CheckGolden(t, routestate.Challenges)
	storetest.CheckGolden(t, routestate.Splits)
	storetest.CheckGolden(t, dependson.Stacks)
	storetest.CheckGolden(t, stopstate.Records)
}
