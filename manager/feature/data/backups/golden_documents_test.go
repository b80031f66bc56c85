package backups

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, states)
	storetest.CheckGolden(t, targets)
	storetest.CheckGolden(t, StackDefaults)
}
