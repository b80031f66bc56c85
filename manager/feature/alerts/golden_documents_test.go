package alerts

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, firing)
	storetest.CheckGolden(t, resolved)
	storetest.CheckGolden(t, receivers)
	storetest.CheckGolden(t, silences)
}
