package cli

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/config"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/cmd/cli/folder"
	"skein/manager/api"
)

func TestNamesInAFolder(t *testing.T) {
	defer config.SetDir(config.Dir())
	config.SetDir(t.TempDir())
	var services []swarm.Service
	for name := range strings.FieldsSeq("shop_web shop_db shop_shop shop_box shop_cache shop_node1 staging_web bank_vault cache") {
		stack, _, _ := strings.Cut(name, "_")
		services = append(services, swarm.Service{Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: name, Labels: map[string]string{api.StackLabel: stack}}}})
	}
	answers := map[string]any{
		"/services":            services,
		"/nodes":               []swarm.Node{{Description: swarm.NodeDescription{Hostname: "node1"}}},
		"/containers/box/json": map[string]string{"Name": "/box"},
		"/containers/db/json":  map[string]string{"Name": "/its-id-begins-with-db"},
	}
	d := daemontest.Client(t, func(r *http.Request) (any, error) {
		if answer, ok := answers[r.URL.Path]; ok {
			return answer, nil
		}
		return nil, errdefs.ErrNotFound
	})
	const refused = ""
	for _, tc := range []struct{ project, deployedAs, typed, want string }{
		{"shop", "", "why", "shop"},
		{"new", "", "why", "new"},
		{"new", "staging", "why", "staging"},
		{"", "staging", "why", "staging"},
		{"shop", "shop removed", "why", "shop"},
		{"shop", "staging", "why", refused},
		{"", "", "why", refused},
		{"shop", "", "exec web db", "shop_web db"},
		{"shop", "", "cp web:/a:b db", "shop_web:/a:b db"},
		{"shop", "", "cp ./web:a db:/", "./web:a shop_db:/"},
		{"shop", "", "cp box:/a -", "box:/a -"},
		{"shop", "", "exec db", "shop_db"},
		{"shop", "", "exec shop", "shop_shop"},
		{"shop", "", "restart shop box cache vault node1", "shop box cache vault shop_node1"},
		{"shop", "", "scale web=2 box=0", "shop_web=2 shop_box=0"},
		{"shop", "", "why web.2", "shop_web.2"},
		{"shop", "", "why node1", "node1"},
		{"shop", "", "grep web db", "web shop_db"},
		{"shop", "staging", "restart db", refused},
		{"shop", "staging", "restart shop_db box", "shop_db box"},
		{"", "", "restart web", "web"},
	} {
		dir := t.TempDir()
		t.Chdir(dir)
		if tc.project != "" {
			text := "name: " + tc.project + "\nservices: {web: {image: app, environment: ['KEY=${ONLY_IN_THE_CLUSTER:?}']}}"
			if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for name := range strings.FieldsSeq(tc.deployedAs) {
			if err := folder.Remember(dir, name); err != nil {
				t.Fatal(err)
			}
		}
		var got string
		cmd := &cobra.Command{Args: cobra.MinimumNArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			got = strings.Join(args, " ")
			return nil
		}}
		folder.DefaultToApp(d, cmd, func(_ *cobra.Command, app string) error {
			got = app
			return nil
		})
		words := strings.Fields(tc.typed)
		shortNames[words[0]].AddTo(d, cmd)
		cmd.SetArgs(words[1:])
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); got != tc.want || (err != nil) != (tc.want == refused) {
			t.Errorf("%+v: got %q, %v", tc, got, err)
		}
	}
}
