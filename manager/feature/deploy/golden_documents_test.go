package deploy

import (
	"testing"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/appvars"
	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, appvars.Remembered)
	storetest.CheckGolden(t, pageFiles)
	storetest.CheckGolden(t, ledger.Stacks)
	storetest.CheckGolden(t, ledger.Fallbacks)
	storetest.CheckGolden(t, ledger.Records, "Answers")
	storetest.CheckGolden(t, ledger.Revisions)
	storetest.CheckGolden(t, ledger.Active)
	storetest.CheckGolden(t, ledger.Sources)
}
