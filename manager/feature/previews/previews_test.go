package previews

import (
	"testing"

	"skein/manager/api/preview"
	"skein/manager/feature"
	"skein/manager/store/previewstate"
	"skein/manager/store/storetest"
)

func TestAPreviewWithoutServicesIsEmpty(t *testing.T) {
	s := storetest.NewCluster(t, nil)
	storetest.Commit(t, s, records.Put("shop--pr", previewstate.Record{}))
	list, err := Previews{Env: feature.Env{Store: s}}.list(t.Context(), feature.Request{})
	if err != nil || len(list) != 1 || list[0].State != preview.Empty {
		t.Errorf("got %+v, %v", list, err)
	}
}
