package backup_test

import (
	"bytes"
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/store/storetest"
)

func TestList(t *testing.T) {
	st := storetest.NewCluster(t, nil)
	storetest.Commit(t, st, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{
		Id: "web", SpecJson: []byte(`{"Name":"web","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"app"}}}`),
	}}})
	var whole bytes.Buffer
	err := st.Snapshot()(&whole)
	if err != nil {
		t.Fatal(err)
	}
	c, err := backup.List(bytes.NewReader(whole.Bytes()))
	if err != nil || !slices.Equal(c.Services, []string{"web"}) || c.Restorable { // this cluster has no root
		t.Errorf("%+v, %v", c, err)
	}
	_, err = backup.List(bytes.NewReader(whole.Bytes()[:whole.Len()-1]))
	if err == nil {
		t.Error("a backup that is cut short was listed")
	}
}
