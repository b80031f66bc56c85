package volumes

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, copies)
	storetest.CheckGolden(t, lastReports)
	storetest.CheckGolden(t, folders)
	storetest.CheckGolden(t, deployedStacks)
	storetest.CheckGolden(t, leftSettings)
	storetest.CheckGolden(t, givenNames)
	storetest.CheckGolden(t, Projects)
	storetest.CheckGolden(t, freeServices)
	storetest.CheckGolden(t, serverGrants)
	storetest.CheckGolden(t, serverPrograms)
}
