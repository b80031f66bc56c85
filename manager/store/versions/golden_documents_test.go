package versions

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, removedSecrets)
	storetest.CheckGolden(t, histories)
	storetest.CheckGolden(t, contents)
	storetest.CheckGolden(t, setAside)
}
