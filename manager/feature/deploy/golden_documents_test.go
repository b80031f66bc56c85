package deploy

import (
	"testing"

	"skein/manager/store/appvars"
	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, appvars.Remembered)
	storetest.CheckGolden(t, pageFiles)
	storetest.CheckGolden(t, stacks)
	storetest.CheckGolden(t, fallbacks)
	storetest.CheckGolden(t, records, "Answers")
	storetest.CheckGolden(t, revisions)
	storetest.CheckGolden(t, active)
	storetest.CheckGolden(t, sources)
}
