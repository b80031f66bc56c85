package identity_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/agent/cluster/identity"
	"skein/manager/api"
	"skein/manager/auth/ca"
)

// A node that was away for longer than its certificate is good is told so, and how to come back.
func TestExpired(t *testing.T) { synctest.Test(t, testExpired) }

func testExpired(t *testing.T) {
	dir, began := t.TempDir(), time.Now().Add(-100*24*time.Hour)
	root, err := ca.NewRoot("c1", began)
	if err != nil {
		t.Fatal(err)
	}
	req, err := identity.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := ca.ParseRequest(req.CSRPEM)
	if err != nil {
		t.Fatal(err)
	}
	id := api.NodeIdentity{NodeID: api.NodeIDFor("c1", csr.RawSubjectPublicKeyInfo), Role: api.RoleWorker, ClusterID: "c1"}
	short, err := root.Issue(csr, id, time.Now().Add(-24*time.Hour+2*time.Second), 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := identity.Install(dir, req, short, []byte("key")); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	_, err = identity.Load(dir, nil)
	if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "expired on") || !strings.Contains(err.Error(), `"docker swarm leave --force"`) {
		t.Errorf("load: %v", err)
	}
}
