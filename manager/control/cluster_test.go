package control_test

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

func TestEmptySpecKeepsTheLock(t *testing.T) {
	f := setup(t)
	update := func(spec string, rotate bool) string {
		o, err := f.srv.GetCluster(t.Context(), &api.GetRequest{})
		_, err = f.srv.UpdateCluster(t.Context(), &api.UpdateRequest{Version: get[swarm.Swarm](f, o, err).Version.Index, SpecJson: []byte(spec), RotateUnlockKey: rotate})
		f.ok(err)
		key, err := f.srv.GetUnlockKey(t.Context(), &api.Empty{})
		f.ok(err)
		return key.Text
	}
	first := update(`{"EncryptionConfig":{"AutoLockManagers":true}}`, false)
	if second := update(`{}`, true); second == "" || second == first {
		t.Errorf("key %q after %q, want a new one", second, first)
	}
}
