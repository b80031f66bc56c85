package deploy

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/runtime/errkind"
)

// nodeDisks says what nodes have, by "NODE PATH", or by "PATH" for all: "same" files as the client, a "checkout", "other" files, or "broken".
type nodeDisks map[string]string

type pathServer struct {
	volumepb.UnimplementedNodeVolumesServer
	disks nodeDisks
}

func (s pathServer) InspectPath(ctx context.Context, q *volumepb.PathQuestion) (*volumepb.PathAnswer, error) {
	node := metadata.ValueFromIncomingContext(ctx, ":authority")[0]
	has := s.disks[node+" "+q.Path] + s.disks[q.Path]
	if has == "broken" {
		return nil, api.ToGRPC(errkind.Unavailable("its disk fails"))
	}
	return &volumepb.PathAnswer{HasFiles: has != "", HasSamples: has == "same" && len(q.Samples) > 0, InCheckout: has == "checkout"}, nil
}

// FindAddedFiles takes the entry of a volume or bind, or of the container's path: "added" files, or "nothing". Any other is no answer.
func (s pathServer) FindAddedFiles(_ context.Context, q *volumepb.AddedFilesQuestion) (*volumepb.AddedFiles, error) {
	switch cmp.Or(s.disks[q.Volume+":"+q.Subpath], s.disks[q.Volume], s.disks[q.Path]) {
	case "added":
		return &volumepb.AddedFiles{Examples: []string{q.Path + "/photo.jpg"}}, nil
	case "nothing":
		return &volumepb.AddedFiles{}, nil
	}
	return nil, api.ToGRPC(errkind.NotBuilt("it is a node of 0.16.0"))
}

// refusalsWithDisks returns the refusals of a plan. The nodes answer nothing else afterwards.
func (c *cluster) refusalsWithDisks(disks nodeDisks, p project.Project, review project.Review, author api.Author) string {
	c.Helper()
	return refusalsIn(c.planWithDisks(disks, p, review, author))
}

func (c *cluster) planWithDisks(disks nodeDisks, p project.Project, review project.Review, author api.Author) project.Plan {
	c.Helper()
	synctest.Wait() // The first server must have taken its listener.
	c.logs = bufconn.Listen(1 << 16)
	nodes := grpc.NewServer()
	volumepb.RegisterNodeVolumesServer(nodes, pathServer{disks: disks})
	go func() { _ = nodes.Serve(c.logs) }()
	defer nodes.Stop()

	request := feature.Request{Ref: "shop", Body: ledger.Encode(p), Author: author}
	request.Query, _ = url.ParseQuery(review.Query())
	plan, err := c.routes[post+"plan"](c.Context(), request)
	c.must(nil, err)
	return plan.(project.Plan)
}

func refusalsIn(plan project.Plan) string {
	var refusals []string
	for _, n := range plan.Notices {
		if n.Refuses {
			refusals = append(refusals, n.Allow+": "+n.Text)
		}
	}
	return strings.Join(refusals, "\n")
}

// reviewOf has a sample for each bind of a project that the file does not decide about.
func reviewOf(p project.Project) (review project.Review) {
	for _, b := range p.Binds {
		if b.Decided == "" {
			local := project.LocalFiles{Path: b.Path, Source: b.Source, Samples: []project.FileSample{{Name: "index.html"}}, LacksReadOnly: true}
			review.LocalFiles = append(review.LocalFiles, local)
		}
	}
	return review
}

// unsent is a project in which web binds one folder that is not uploaded.
func unsent(image, bind string, more ...option) project.Project {
	source, _, _ := strings.Cut(bind, ":")
	b := project.Bind{Path: "./" + path.Base(source), Source: source, Relative: true, Why: "it may be data"}
	return bound(app("web", image, append(more, binds(bind))...), b)
}

func TestTheGateOfBinds(t *testing.T) {
	dist := unsent("v1", "/p/dist:/www", on("n0"))
	anywhere := unsent("v1", "/p/dist:/www:ro", with(`"Mode":{"Global":{}}`))
	decided := unsent("v1", "/p/dist:/www")
	decided.Binds[0].Decided = project.BindNode
	uploaded := bound(app("web", "v1", binds("/p/conf:/conf:ro")), found("/p/conf", "a", "1"))
	nested := checkout("/p web .:/app+")
	nested.Binds[0].Seeds[0].Name = "dist/index.html"
	nested.Binds = append(nested.Binds, dist.Binds...)
	binds("/p/dist:/www:ro")(&nested.Services[0])
	release := func(folder string) project.Project { return checkout(folder + " web .:/app+") }
	withPWD := release("/r/2")
	withPWD.Binds[0] = project.Bind{Path: ".", Source: "/r/2", Why: "its path is absolute"}

	for _, test := range []struct {
		name                             string
		before                           []project.Project
		next                             project.Project
		disks                            nodeDisks
		removed, oversized, beforeBuilds bool
		unsampled                        bool
		user, allow                      string
		want                             []string // in the refusal; none: the plan passes
	}{
		{name: "a built folder from a laptop", next: dist, want: []string{"./dist: ", "node n0", "index.html", "add :ro", "{./dist: node}"}},
		{name: "allowed", next: dist, allow: "./dist"},
		{name: "left to the node", next: decided},
		{name: "on the server", next: dist, disks: nodeDisks{"n0 /p/dist": "same"}},
		{name: "on another node than the tasks'", next: dist, disks: nodeDisks{"n1 /p/dist": "same"}, want: []string{"node n0"}},
		{name: "on one of the tasks' nodes", next: anywhere, disks: nodeDisks{"n1 /p/dist": "same"}, want: []string{"nodes n0, n2, n3"}},
		{name: "the node has other files", next: dist, disks: nodeDisks{"/p/dist": "other"}, want: []string{"node n0"}},
		{name: "the node does not answer", next: dist, disks: nodeDisks{"/p/dist": "broken"}, want: []string{"its disk fails"}},
		{name: "no task yet", next: unsent("v1", "/p/dist:/www", on("n2"), with(`"Mode":{"Replicated":{"Replicas":0}}`)), want: []string{"node n2"}},
		{name: "unchanged", before: []project.Project{dist}, next: dist},
		{name: "unchanged after stack rm", before: []project.Project{anywhere}, removed: true, next: anywhere},
		{name: "a part of the stack's data", before: []project.Project{shop(app("db", "v1", binds("/p:/all")))}, next: dist, disks: nodeDisks{"/p/dist": "other"}},
		{name: "a database", next: unsent("postgres:17", "/p/pg:/var/lib/postgresql")},
		{name: "a database with its own image", next: unsent("shop-db", "/p/pg:/var/lib/postgresql/data")},
		{name: "dumps beside a database", next: unsent("postgres:17", "/p/dumps:/dumps"), want: []string{"./dumps"}},
		{name: "an app's /data", next: unsent("v1", "/p/data:/data"), want: []string{"./data"}},
		{name: "tracked files of the folder around it", next: nested},

		{name: "before the builds", next: anywhere, beforeBuilds: true, want: []string{"./dist"}},
		{name: "before the builds, one node has it", next: anywhere, beforeBuilds: true, disks: nodeDisks{"n1 /p/dist": "same"}},
		{name: "before the builds, no answer", next: dist, beforeBuilds: true, disks: nodeDisks{"/p/dist": "broken"}},

		{name: "a read-only release on the server", before: []project.Project{unsent("v1", "/r/1/www:/www:ro")}, next: unsent("v1", "/r/2/www:/www:ro"),
			disks: nodeDisks{"/r/1/www": "other", "/r/2/www": "same"}},
		{name: "the node's folder from a laptop", before: []project.Project{checkout("/r/1 web ./www:/www:ro")}, next: checkout("/me web ./www:/www:ro"),
			disks: nodeDisks{"/r/1/www": "other"}, want: []string{"/r/1/www", "/me/www"}},
		{name: "the node's folder of the next release", before: []project.Project{checkout("/r/1 web ./www:/www:ro")}, next: checkout("/r/2 web ./www:/www:ro"),
			disks: nodeDisks{"/r/1/www": "other", "/r/2/www": "other"}},
		{name: "an empty path replaces an upload", before: []project.Project{uploaded}, next: shop(app("web", "v1", binds("/srv/conf:/conf:ro"))),
			want: []string{"/srv/conf: ", "would lose"}},
		{name: "a filled path replaces an upload", before: []project.Project{uploaded}, next: shop(app("web", "v1", binds("/srv/conf:/conf:ro"))),
			disks: nodeDisks{"/srv/conf": "other"}},

		{name: "outgrown", before: []project.Project{checkout("/p web ./dist:/www+")}, next: unsent("v1", "/p/dist:/www"), oversized: true,
			disks: nodeDisks{"/p/dist": "other"}, want: []string{"would keep the files"}},
		{name: "unreadable", before: []project.Project{checkout("/p web ./dist:/www+")}, next: unsent("v1", "/p/dist:/www"), oversized: true,
			unsampled: true, disks: nodeDisks{"/p/dist": "same"}, want: []string{"would keep the files"}},
		{name: "outgrown on the server", before: []project.Project{checkout("/p web ./dist:/www+")}, next: unsent("v1", "/p/dist:/www"), oversized: true,
			disks: nodeDisks{"/p/dist": "same"}},

		{name: "a new release folder", before: []project.Project{release("/r/1")}, next: release("/r/2"),
			disks: nodeDisks{"/r/1": "checkout", "/r/2": "same"}, want: []string{".: ", "/r/1", `"${PWD}:/app"`}},
		{name: "a new release folder before the builds", before: []project.Project{release("/r/1")}, next: release("/r/2"), beforeBuilds: true,
			disks: nodeDisks{"/r/1": "checkout", "/r/2": "same"}, want: []string{"${PWD}"}},
		{name: "the advice is taken", before: []project.Project{release("/r/1")}, next: withPWD, disks: nodeDisks{"/r/1": "checkout", "/r/2": "same"}},
		{name: "the advice is taken on a laptop", before: []project.Project{release("/r/1")}, next: withPWD, disks: nodeDisks{"/r/1": "checkout"},
			want: []string{"would not see"}},
		{name: "the first folder again", before: []project.Project{release("/r/1")}, next: release("/r/1"), disks: nodeDisks{"/r/1": "same"}},
		{name: "another laptop", before: []project.Project{release("/r/1")}, next: release("/me"), disks: nodeDisks{"/r/1": "checkout"}},
		{name: "the first folder gets the files", before: []project.Project{release("/me")}, next: release("/r/2"), disks: nodeDisks{"/me": "other", "/r/2": "same"}},
		{name: "a user learns nothing without a grant", before: []project.Project{release("/r/1")}, next: release("/r/2"), user: "ann",
			disks: nodeDisks{"/r/1": "checkout", "/r/2": "same"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, p := range test.before {
					c.deploy(p, project.Succeeded)
				}
				if test.removed {
					c.removeServices()
				}

				review := reviewOf(test.next)
				review.Allow = strings.Fields(test.allow)
				review.BeforeBuilds = test.beforeBuilds
				if test.oversized {
					review.LocalFiles[0].SeedsFailed = true
				}
				if test.unsampled {
					review.LocalFiles[0].Samples = nil
				}

				got := c.refusalsWithDisks(test.disks, test.next, review, api.Author{User: test.user})
				lacks := func(text string) bool { return !strings.Contains(got, text) }
				if len(test.want) == 0 && got != "" || slices.ContainsFunc(test.want, lacks) {
					t.Errorf("refusals: %q, want %q", got, test.want)
				}
			})
		})
	}
}
