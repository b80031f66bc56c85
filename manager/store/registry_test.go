package store_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store"
)

func registry(host, user string) *api.Change {
	return &api.Change{Kind: &api.Change_PutRegistry{PutRegistry: &api.RegistryRecord{Host: host, Username: user, Auth: []byte(`{"username":"` + user + `","password":"x"}`)}}}
}

func TestRegistries(t *testing.T) {
	c := newCluster(t)
	c.level(store.LevelImages - 1)
	if err := c.try(registry("r.example", "a")); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("with managers of an older version: %v", err)
	}
	c.level(store.LevelImages)
	c.do(registry("r.example", "a"))
	c.do(registry("r.example", "b"), registry("s.example", "c"))
	for _, bad := range []*api.Change{registry("", "a"), registry(strings.Repeat("r", 400), "a"), registry("r.example", strings.Repeat("a", 20_000))} {
		if err := c.try(bad); !errdefs.IsInvalidArgument(err) {
			t.Errorf("%.60s: %v", bad, err)
		}
	}
	forget := func(host string) *api.Change {
		return &api.Change{Kind: &api.Change_DeleteRegistry{DeleteRegistry: host}}
	}
	c.do(forget("s.example"))
	if err := c.try(forget("s.example")); !errdefs.IsNotFound(err) {
		t.Errorf("forgotten twice: %v", err)
	}
	var snapshot bytes.Buffer
	if err := c.Snapshot()(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored := store.New(nil)
	if err := restored.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored.View(func(tx store.ReadTx) {
		if all := tx.Registries(); len(all) != 1 || tx.Registry("r.example").GetUsername() != "b" {
			t.Errorf("a snapshot has %v, want the last credential for r.example", all)
		}
	})
	var many []*api.Change
	for i := range store.MaxRegistries {
		many = append(many, registry(fmt.Sprint("r", i), "a"))
	}
	if err := c.try(many...); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("more than the limit: %v", err)
	}
}
