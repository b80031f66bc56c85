package certificates

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, accounts)
	storetest.CheckGolden(t, records)
	storetest.CheckGolden(t, owned)
}
