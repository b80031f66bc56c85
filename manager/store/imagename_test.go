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

// imageName gives a name to the image whose digest is all of one hexadecimal digit.
func imageName(name, digit string, manager bool) *api.Change {
	return &api.Change{Kind: &api.Change_PutImageName{PutImageName: &api.ImageNameRecord{
		Name: name, Digest: "sha256:" + strings.Repeat(digit, 64), MediaType: "application/vnd.oci.image.manifest.v1+json", Size: 500,
		Platforms: []string{"linux/amd64"}, NodeId: "n0", How: "load", ByManager: manager,
	}}}
}

// meaning is the digit of which a name's digest is made, empty if the cluster does not know the name.
func (c *cluster) meaning(name string) (digit string) {
	c.View(func(tx store.ReadTx) {
		if n := tx.ImageName(name); n != nil {
			digit = n.Digest[len(n.Digest)-1:]
		}
	})
	return digit
}

func TestImageNames(t *testing.T) {
	c := newCluster(t)
	c.level(store.LevelImages)
	const web = "docker.io/library/web:1"
	for i, step := range []struct {
		change *api.Change
		want   string // digit of the digest afterwards
		denied bool
	}{
		{imageName(web, "1", false), "1", false},
		{imageName(web, "2", false), "2", false}, // another worker's build
		{imageName(web, "3", true), "3", false},
		{imageName(web, "4", false), "3", true}, // a manager's word stands
		{imageName(web, "5", true), "5", false},
	} {
		err := c.try(step.change)
		if errdefs.IsPermissionDenied(err) != step.denied || (err != nil) != step.denied {
			t.Errorf("step %d: %v", i, err)
		}
		if got := c.meaning(web); got != step.want {
			t.Errorf("step %d: the name means image %s, want %s", i, got, step.want)
		}
	}
	bad := imageName("x", "1", true)
	bad.GetPutImageName().Digest = "latest"
	if err := c.try(bad); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a name for something that is no digest: %v", err)
	}
	var snapshot bytes.Buffer
	if err := c.Snapshot()(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored := store.New(nil)
	if err := restored.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if restored.Hash() != c.Hash() {
		t.Error("a snapshot loses names of images")
	}
	c.do(&api.Change{Kind: &api.Change_DeleteImageName{DeleteImageName: web}})
	if got := c.meaning(web); got != "" {
		t.Errorf("a forgotten name means %s", got)
	}
}

// TestImageNamesAreBounded: the name that was set longest ago makes room.
func TestImageNamesAreBounded(t *testing.T) {
	c := newCluster(t)
	c.level(store.LevelImages)
	c.do(imageName("first:1", "1", true))
	c.do(imageName("second:1", "1", true))
	var rest []*api.Change
	for i := range store.MaxImageNames - 2 {
		rest = append(rest, imageName(fmt.Sprintf("n%d:1", i), "2", true))
	}
	c.do(rest...)
	c.do(imageName("first:1", "3", true)) // is now newer than the second
	c.do(imageName("last:1", "4", true))
	c.View(func(tx store.ReadTx) {
		if n := len(tx.ImageNames()); n != store.MaxImageNames {
			t.Errorf("%d names, want %d", n, store.MaxImageNames)
		}
		if tx.ImageName("second:1") != nil || tx.ImageName("first:1") == nil || tx.ImageName("last:1") == nil {
			t.Error("not the name that was set longest ago made room")
		}
	})
}
