package disks

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, Disks)
	storetest.CheckGolden(t, Plugins)
}
