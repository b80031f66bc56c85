package updatestate

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, paces)
	storetest.CheckGolden(t, keepsFallback)
	storetest.CheckGolden(t, defaultOrder)
	storetest.CheckGolden(t, forced)
	storetest.CheckGolden(t, holds)
	storetest.CheckGolden(t, recalls)
	storetest.CheckGolden(t, namedStopFirst)
}
