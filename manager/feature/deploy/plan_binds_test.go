package deploy

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/manager/volumes"
)

// binds gives a service binds: SOURCE:TARGET or SOURCE:TARGET:ro.
func binds(list ...string) option {
	return func(s *project.Service) {
		for _, text := range list {
			parts, c := strings.Split(text, ":"), s.Spec.TaskTemplate.ContainerSpec
			c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeBind, Source: parts[0], Target: parts[1], ReadOnly: len(parts) > 2})
		}
	}
}

// found is a bound path below a project's directory, with files as name and content in turn.
func found(source string, files ...string) project.Bind {
	b := project.Bind{Path: "./" + path.Base(source), Source: source, Relative: true}
	for f := range slices.Chunk(files, 2) {
		b.Files = append(b.Files, project.File{Name: f[0], Mode: 0o755, Content: []byte(f[1])})
	}
	if len(files) == 0 {
		b.Why, b.Data = "it does not exist here", true
	}
	return b
}

func bound(s project.Service, list ...project.Bind) project.Project {
	p := shop(s)
	p.Binds = list
	return p
}

// sees wants a service to have these mounts and files, and no others.
func (c *cluster) sees(service, want string) {
	c.Helper()
	var got []string
	cs := c.service(service).Spec.TaskTemplate.ContainerSpec
	for _, m := range cs.Mounts {
		got = append(got, fmt.Sprintf("%s<%s%s", m.Target, m.Type, m.Source))
	}
	c.store.View(func(tx store.ReadTx) {
		for _, ref := range cs.Secrets {
			got = append(got, fmt.Sprintf("%s=%s", ref.File.Name, versions.ForNode(tx, ref.SecretID).GetData()))
		}
	})
	if strings.Join(got, " ") != want {
		c.Fatalf("service %s has %q, want %q", service, got, want)
	}
}

func (c *cluster) removeServices() {
	var all []*store.Service
	c.store.View(func(tx store.ReadTx) { all = tx.Services() })
	for _, svc := range all {
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: svc.Id}})
			return nil
		}))
	}
}

func TestFilesTravel(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(image, text string) project.Project {
			return bound(app("web", image, binds("/p/conf:/etc/app:ro", "/p/b:/etc/app/b")), found("/p/b", "", "own"), found("/p/conf", "a", text, "b", "hidden", "sub/c", ""))
		}
		has := func(text string) {
			c.Helper()
			c.sees("web", "/etc/app<tmpfs /etc/app/b=own /etc/app/a="+text+" /etc/app/sub/c="+plan.EmptyTemplate)
		}
		c.deploy(version("web", "1"), project.Succeeded, "Creating file ./conf/a")
		has("1")
		c.is(version("web", "1"))

		second := version("web", "2")
		plan := c.plan(second)
		if len(plan.Changes) != 2 || plan.Changes[0].Name != "./conf/a" || len(plan.Changes[1].Fields) != 1 || len(plan.Warnings) > 0 {
			c.Fatalf("plan: %s", ledger.Encode(plan))
		}
		second.Plan = plan.Digest
		c.deploy(second, project.Succeeded, "Updating file ./conf/a")
		has("2")
		c.deploy(version("crash", "3"), project.RolledBack)
		has("2")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded, "Updating file ./conf/a")
		has("1")

		for i := range ledger.KeptRevisions + 3 {
			c.deploy(version("web", fmt.Sprint("v", i)), project.Succeeded)
		}
		c.store.View(func(tx store.ReadTx) {
			if n := len(tx.Dependencies(store.KindSecret)); n != ledger.KeptRevisions+2 {
				c.Errorf("%d secrets, want one for each kept revision, and the two that never changed", n)
			}
		})
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 8}), project.Succeeded)
		has("v3")

		c.refuses("plan", bound(app("web", "web", binds("/p/conf:/etc/app:ro")), found("/p/conf")), "was uploaded with earlier deploys of stack shop")
	})
}

func TestFilesNeverHideAPathOfTheNodes(t *testing.T) {
	const stays, decides = "/data<bind/ci/data", "x-skein: {binds: {./data: files}}"
	laptop := func(service, source string) project.Project {
		return bound(app(service, "db", binds(source+":/data:ro")), found(source, "rows", "test"))
	}
	decided := laptop("db", "/ci/data")
	decided.Binds[0].Decided = project.BindFiles
	for name, test := range map[string]struct {
		first      string
		removed    bool
		next       project.Project
		sees, says string
		abandons   string
	}{
		"bound":                       {first: "/ci/data:/data:ro", next: laptop("db", "/ci/data"), sees: stays, says: decides},
		"renamed":                     {first: "/ci/data:/old", next: laptop("pg", "/ci/data"), sees: stays, says: decides},
		"written before stack rm":     {first: "/ci/data:/old", removed: true, next: laptop("pg", "/ci/data"), sees: stays, says: decides},
		"written below":               {first: "/ci/data/pg:/old", next: laptop("db", "/ci/data"), sees: stays, says: decides},
		"written above":               {first: "/ci:/old", next: laptop("db", "/ci/data"), sees: stays, says: decides},
		"only read before stack rm":   {first: "/ci/data:/data:ro", removed: true, next: laptop("db", "/ci/data"), sees: "/data<tmpfs /data/rows=test"},
		"beside an agent of the node": {first: "/:/host", next: laptop("db", "/ci/data"), sees: "/data<tmpfs /data/rows=test"},
		"decided":                     {first: "/ci/data:/data", next: decided, sees: "/data<tmpfs /data/rows=test", says: "no longer sees it", abandons: "/ci/data"},
		"files from another checkout": {first: "/ci/data:/data", next: laptop("pg", "/me/data"), sees: stays, says: decides},
		"read in another checkout":    {first: "/ci/data:/data:ro", next: laptop("db", "/me/data"), sees: "/data<bind/me/data", says: decides},
		"data from another checkout": {first: "/ci/data:/data", removed: true, next: bound(app("pg", "db", binds("/me/data:/data")), found("/me/data")),
			sees: stays, says: "is the path /ci/data"},
		"another name": {first: "/ci/db:/data", next: bound(app("db", "db", binds("/ci/data:/data")), found("/ci/data")), sees: stays, says: "Allowed: /ci/db", abandons: "/ci/db"},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("db", "db", binds(test.first))), project.Succeeded)
				if test.removed {
					c.removeServices()
				}
				c.await(c.deployAllowing(test.next, project.Succeeded, test.abandons), project.Succeeded, test.says)
				c.sees(strings.TrimPrefix(test.next.Services[0].Spec.Name, "shop_"), test.sees)
				c.is(test.next)
			})
		})
	}
}

func TestAdviceOnAWritableFile(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := bound(app("web", "web", binds("/p/.env:/app/.env")), found("/p/.env", "", "A=1"))
		c.deploy(p, project.Succeeded, "on the node first")
	})
}

func TestBindsInDoubt(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := bound(app("web", "web", binds("/p/www:/www", "/p/data:/data")), project.Bind{Path: "./www", Source: "/p/www", Why: "it may be data"}, found("/p/data"))
		isOfDoubt := func(text string) bool { return strings.HasPrefix(text, "./www: not uploaded, since it may be data") }
		if plan := c.plan(p); !slices.ContainsFunc(plan.Warnings, isOfDoubt) {
			t.Errorf("without samples, a new bind gets no warning: %s", ledger.Encode(plan))
		}
		p.Binds[0].Decided = project.BindNode
		c.deploy(p, project.Succeeded, "./data: treated as data")
		p.Binds[0].Decided = ""
		if plan := c.plan(p); slices.ContainsFunc(plan.Warnings, isOfDoubt) {
			t.Errorf("a deployed bind gets a warning: %s", ledger.Encode(plan))
		}

		ungranted := bound(app("web", "web", binds("/p/www:/www:ro")), found("/p/www", "a", "1"))
		ungranted.Services[0].Spec.TaskTemplate.ContainerSpec.Mounts[0].Type = project.MountFiles
		c.refuses("plan", ungranted, "may not bind /p/www")
		ungranted.Binds[0].Files[0].Name = "../a"
		c.refuses("plan", ungranted, "is no name of a file")
	})
}

func TestAFileReplacesAFolderThatIsKnownToBeEmpty(t *testing.T) {
	const source = "/p/Caddyfile"
	for _, test := range []struct {
		name, checkout, inFolder                     string
		unreported, filled, singleFile, down, reader bool
		uploaded                                     bool
	}{
		{name: "empty", uploaded: true},
		{name: "from another checkout", checkout: "/laptop", uploaded: true},
		{name: "unreported", unreported: true},
		{name: "filled", filled: true},
		{name: "an empty file", singleFile: true},
		{name: "the node is down", down: true},
		{name: "another node reads the path", reader: true},
		{name: "the project has a folder", inFolder: "a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				first := shop(app("web", "v1", on("n0"), binds(source+":/c")))
				if test.reader {
					first.Services = append(first.Services, app("reader", "v1", on("n1"), binds(source+":/c:ro")))
				}
				c.deploy(first, project.Succeeded)

				if !test.unreported {
					c.reportFrom("n0", &volumepb.Found{
						Name: source, Kind: string(volume.Bind), Id: "a", Generation: 1, Empty: !test.filled, SingleFile: test.singleFile,
						Tasks: []string{c.newestTask("web").ID},
					})
				}
				if test.down {
					c.killNode("n0")
				}

				local := test.checkout + source
				plan := c.plan(bound(app("web", "v1", binds(local+":/c")), found(local, test.inFolder, "text")))
				uploaded := slices.ContainsFunc(plan.Changes, func(ch project.Change) bool { return ch.Kind == project.KindFile })
				if uploaded != test.uploaded || uploaded && len(plan.Volumes) > 0 {
					t.Errorf("plan: %s", ledger.Encode(plan))
				}
			})
		})
	}
}

func (c *cluster) reportFrom(node string, found ...*volumepb.Found) {
	for done := false; !done; {
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			catalog := volumes.Open(tx, nil)
			_, done = catalog.Report(&volumepb.ReportRequest{NodeId: node, Found: found, Untracked: &volumepb.Untracked{}})
			for _, change := range catalog.Changes() {
				tx.Add(change)
			}
			return nil
		}))
	}
}

// The second bind must find the secret that the same plan has created for the first.
func TestTwoBindsOfOneFileShareItsSecret(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := bound(app("web", "web", binds("/p/conf:/a:ro", "/q/conf:/b:ro")), found("/p/conf", "", "text"), found("/q/conf", "", "text"))
		c.deploy(p, project.Succeeded, "Creating file ./conf")
		c.sees("web", "/a=text /b=text")

		refs := c.service("web").Spec.TaskTemplate.ContainerSpec.Secrets
		if refs[0].SecretID != refs[1].SecretID {
			c.Errorf("the binds have the secrets %s and %s", refs[0].SecretName, refs[1].SecretName)
		}
		c.is(p)
	})
}
