package upgrade

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/docker/cli/cli/config"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/upgrade/manifest"
)

func TestSourceOfRelease(t *testing.T) {
	content := fmt.Appendf(nil, `{"Version":"2","FeatureLevel":9,"Files":[{"Name":"skein.deb","Arch":"amd64","Format":"deb","SHA256":"%x"}]}`, sha256.Sum256([]byte("package")))
	server := httptest.NewServer(http.FileServerFS(fstest.MapFS{
		"good/release.json":    {Data: content},
		"good/skein.deb":       {Data: []byte("package")},
		"damaged/release.json": {Data: content},
		"damaged/skein.deb":    {Data: []byte("pack")},
	}))
	defer server.Close()
	defer config.SetDir(config.Dir())
	for _, c := range []struct {
		name, argument, ownVersion string
		noted, wantPackage         bool
	}{
		{name: "noted by install.sh", noted: true, ownVersion: "2", wantPackage: true},
		{name: "noted for another client", noted: true, ownVersion: "3"},
		{name: "nothing noted", ownVersion: "2"},
		{name: "URL", argument: server.URL + "/good/", wantPackage: true},
		{name: "URL with a damaged package", argument: server.URL + "/damaged"},
		{name: "URL without a release", argument: server.URL, noted: true, ownVersion: "2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			config.SetDir(t.TempDir())
			if c.noted {
				note := fstest.MapFS{manifest.Name: {Data: content}, manifest.PlaceName: {Data: []byte(server.URL + "/good\n")}}
				if err := os.CopyFS(filepath.Join(daemon.ConfigDir(), "release"), note); err != nil {
					t.Fatal(err)
				}
			}
			cmd := &cobra.Command{Version: c.ownVersion}
			cmd.SetContext(t.Context())
			var got []byte
			err := new(options).run(cmd, c.argument, func(_ *cobra.Command, u *Upgrade) error {
				path, _, err := u.Release.Package(t.Context(), "amd64", "deb")
				if err == nil {
					got, err = os.ReadFile(path)
				}
				return err
			})
			if (err == nil) != c.wantPackage || c.wantPackage && string(got) != "package" {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}
