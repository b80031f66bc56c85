package control_test

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

func TestRegistryTokens(t *testing.T) {
	f := setup(t)
	token := func() *api.RegistryToken {
		return &api.RegistryToken{Id: api.NewID(), SecretSha256: make([]byte, 32), Created: 1}
	}
	for name, change := range map[string]func(*api.RegistryToken){
		"no id":            func(k *api.RegistryToken) { k.Id = "" },
		"a secret":         func(k *api.RegistryToken) { k.SecretSha256 = []byte("secret") },
		"long description": func(k *api.RegistryToken) { k.Description = strings.Repeat("x", 300) },
		"two lines":        func(k *api.RegistryToken) { k.Description = "a\nb" },
	} {
		k := token()
		change(k)
		if _, err := f.srv.AddRegistryToken(t.Context(), k); !errdefs.IsInvalidArgument(err) {
			t.Errorf("%s: %v, want invalid argument", name, err)
		}
	}
	kept, ended := token(), token()
	ended.Expires = 1
	for _, k := range []*api.RegistryToken{ended, kept} {
		_, err := f.srv.AddRegistryToken(t.Context(), k)
		f.ok(err)
	}
	list, err := f.srv.ListRegistryTokens(t.Context(), &api.Empty{})
	f.ok(err)
	if len(list.Tokens) != 1 || list.Tokens[0].Id != kept.Id {
		t.Errorf("list: %v, want the one that has not expired", list)
	}
	for _, ref := range []string{"", "nothing"} {
		if _, err := f.srv.RemoveRegistryToken(t.Context(), &api.GetRequest{Ref: ref}); !errdefs.IsNotFound(err) {
			t.Errorf("remove %q: %v", ref, err)
		}
	}
	_, err = f.srv.RemoveRegistryToken(t.Context(), &api.GetRequest{Ref: kept.Id[:8]})
	f.ok(err)
	list, err = f.srv.ListRegistryTokens(t.Context(), &api.Empty{})
	f.ok(err)
	if len(list.Tokens) != 0 {
		t.Errorf("after the removal: %v", list)
	}
}
