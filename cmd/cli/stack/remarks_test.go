package stack

import (
	"cmp"
	"context"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/client"

	"skein/manager/api/project"
)

// daemonWithNetwork has every network, as one of the cluster with no settings.
type daemonWithNetwork struct{ fakeDaemon }

func (daemonWithNetwork) NetworkInspect(context.Context, string, client.NetworkInspectOptions) (r client.NetworkInspectResult, _ error) {
	r.Network.Scope = "swarm"
	return r, nil
}

// prepareAfter reads a.yml as the stack "compose", which runs from the given files. It also returns what is printed.
func prepareAfter(t *testing.T, c *cluster, deployed *project.Source, o Options) (*Deployment, string) {
	t.Helper()

	o.Record = func() (*project.Record, error) { return &project.Record{Source: deployed}, nil }
	d, _, terminal := prepared(t, c, o)

	said := terminal.String()
	for _, notice := range d.Notices() {
		said += notice.Text + "\n"
	}
	return d, said
}

func TestRemarksAreNotRepeated(t *testing.T) {
	const file = `include: [more.yml]
services:
  web: {image: "web:1", container_name: site, networks: [proxy], attach: false, umask: "0022", volumes: ["data:/data"]}
volumes: {data: {x-skein: {backup: {to: offsite}}}}
networks: {proxy: {external: true}}`
	const included = `services: {worker: {image: worker, mac_address: "02:00:00:00:00:01"}}`
	all := []string{"web.umask: ignored", "worker.mac_address: ignored", "attach", "by its container_name"}

	for _, test := range []struct {
		name     string
		old, new string // in both files
		removed  bool
		outdated bool
		verbose  bool
		want     []string
	}{
		{name: "the same files"},
		{name: "a new image", old: "web:1", new: "web:2"},
		{name: "other lines", old: "include:", new: "# a comment\ninclude:"},
		{name: "a new key", old: "attach: false", new: "attach: false, cpu_count: 1", want: []string{"web.cpu_count: ignored", "!umask", "!attach"}},
		{name: "a new key in an included file", old: "image: worker", new: "image: worker, cpu_count: 1", want: []string{"worker.cpu_count", "!mac_address"}},
		{name: "another key makes one useless", old: `, volumes: ["data:/data"]`, want: []string{"no service of this deploy mounts", "!umask"}},
		{name: "verbose", verbose: true, want: all},
		{name: "the stack was removed", removed: true, want: all},
		{name: "Docker's client has deployed since", outdated: true, want: all},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", file, "more.yml", included)
			cluster := testCluster()
			cluster.APIClient = daemonWithNetwork{}
			first, said := prepareAfter(t, cluster, nil, Options{Brief: true})
			contains(t, said, all...)

			for name, text := range map[string]string{"a.yml": file, "more.yml": included} {
				edited := strings.Replace(text, cmp.Or(test.old, "absent"), test.new, 1)
				if err := os.WriteFile(name, []byte(edited), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if test.removed {
				cluster.services = nil
			}
			first.stack.source.Outdated = test.outdated

			second, said := prepareAfter(t, cluster, first.stack.source, Options{Brief: !test.verbose, Verbose: test.verbose})
			contains(t, said, test.want...)
			if test.want == nil && said != "" {
				t.Errorf("it repeats:\n%s", said)
			}

			_, said = prepareAfter(t, cluster, second.stack.source, Options{Brief: true})
			if said != "" && !test.removed {
				t.Errorf("the next deploy repeats:\n%s", said)
			}
		})
	}
}
