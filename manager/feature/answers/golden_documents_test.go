package answers

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestGoldenDocuments(t *testing.T) {
	storetest.CheckGolden(t, Rollouts)
}
