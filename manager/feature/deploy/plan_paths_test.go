package deploy

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
)

// checkout reads "DIRECTORY SERVICE BIND...". A bind that ends in + has a tracked file, and a read-only one is too large to upload.
func checkout(text string) project.Project {
	words := strings.Fields(text)
	var mounts []string
	var list []project.Bind
	for _, word := range words[2:] {
		word, isTracked := strings.CutSuffix(word, "+")
		name, rest, _ := strings.Cut(word, ":")
		if ledger.IsPath(name) {
			mounts = append(mounts, word)
			continue
		}

		b := found(path.Join(words[0], name))
		b.Path = name
		if isTracked {
			b.Seeds = []project.File{{Name: "a", Mode: 0o644, Content: []byte("1")}}
		}
		if strings.HasSuffix(word, ":ro") {
			b.Decided = project.BindNode
		}
		list = append(list, b)
		mounts = append(mounts, b.Source+":"+rest)
	}

	p := bound(app(words[1], "v1", binds(mounts...)), list...)
	p.Prune = true
	return p
}

func TestPathsFromAnotherCheckout(t *testing.T) {
	const first = "/a/p web ./up:/up"

	for _, test := range []struct {
		name       string
		before     []string // checkouts, "rm", "rollback", or "upgrade" for a stack without a record
		next, want string
		deployer   string // what a deployer gets, if not want
	}{
		{name: "unchanged", before: []string{first}, next: "/b/q web ./up:/up", want: "/a/p/up"},
		{name: "another service and target", before: []string{first}, next: "/b/q app ./up:/x", want: "/a/p/up"},
		{name: "new binds", before: []string{first}, next: "/b/q web ../x:/x ./logs:/l ./up/faces:/f:ro", want: "/a/x /a/p/logs /a/p/up/faces"},
		{name: "above the project", before: []string{"/a/p web ../x:/x"}, next: "/b/q web ../x:/y", want: "/a/x"},
		{name: "the project itself", before: []string{"/a/p web .:/app+"}, next: "/b/q web .:/app+ ./up:/up", want: "/a/p /a/p/up"},
		{name: "after stack rm", before: []string{first, "rm"}, next: "/b/q app ./up:/x", want: "/a/p/up"},
		{name: "after a rollback", before: []string{first, "/a/p web /mnt/up:/up", "/a/p web ./up:/up", "rollback"}, next: "/b/q web ./up:/up", want: "/a/p/up"},
		{name: "moved by an absolute path", before: []string{first, "/a/p web /mnt/up:/up"}, next: "/b/q web ./up:/up", want: "/mnt/up"},
		{name: "another folder", before: []string{"/a/p web ./old/up:/up"}, next: "/b/q web ./up:/up", want: "/a/p/up"},
		{name: "released", before: []string{first, "upgrade"}, next: "/b/q web ./logs:/l ./up:/up", want: "/a/p/logs /a/p/up"},
		{name: "released, another target", before: []string{first, "upgrade"}, next: "/b/q web ./up:/x", want: "/a/p/up"},
		{name: "released, the project itself", before: []string{"/a/p web .:/app+", "upgrade"}, next: "/b/q web .:/app+", want: "/a/p"},
		{name: "released, a folder that ends alike", before: []string{"/a/p web ./db/up:/db", "upgrade"}, next: "/b/q web ./db/up:/db ./up:/up", want: "/a/p/db/up /a/p/up"},
		{name: "released, in two directories", before: []string{"/ web /a/db:/db /c/up:/up"}, next: "/b/q web ./db:/db ./up:/up ./up/faces:/f", want: "/a/db /c/up /c/up/faces"},
		{name: "a release's large folder", before: []string{"/r/1 web ./up:/up ./www:/www:ro"}, next: "/r/2 web ./up:/up ./www:/www:ro",
			want: "/r/1/up /r/2/www", deployer: "/r/1/up /r/1/www"},
		{name: "released, a new clone each time", before: []string{"/ web /r/1:/app", "rm", "/r/2 web .:/app+ ./up:/up", "upgrade"}, next: "/r/3 web .:/app+ ./up:/up",
			want: "/r/3 /r/2/up", deployer: "/r/2 /r/2/up"},
		{name: "a release itself", before: []string{"/r/1 web .:/app ./up:/up"}, next: "/r/2 web .:/app ./up:/up",
			want: "/r/2 /r/1/up", deployer: "/r/1 /r/1/up"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, step := range test.before {
					c.takePathStep(step)
				}

				forDeployer := test.want
				if test.deployer != "" {
					forDeployer = test.deployer
				}
				c.settlesForDeployer(checkout(test.next), forDeployer)

				next := checkout(test.next)
				c.deployAllowing(next, project.Succeeded, "/a/p/old/up")
				if got := boundSources(project.Service{Spec: *c.service(strings.Fields(test.next)[1]).Spec}); got != test.want {
					t.Errorf("the service binds %s, want %s", got, test.want)
				}

				plan := c.plan(next)
				namesCheckout := func(n project.PlanNotice) bool { return strings.Contains(n.Text, "/b/q") }
				if len(plan.Changes) > 0 || slices.ContainsFunc(plan.Notices, namesCheckout) {
					t.Errorf("the next plan: %s", ledger.Encode(plan))
				}
			})
		})
	}
}

func (c *cluster) takePathStep(step string) {
	switch step {
	case "rm":
		c.removeServices()
	case "rollback":
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
	case "upgrade":
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			tx.Add(volumes.Projects.Delete("shop"))
			return nil
		}))
	default:
		c.deployAllowing(checkout(step), project.Succeeded, "/a/p/up", "/mnt/up") // Some rows move the folder by hand.
	}
}

// settlesForDeployer plans as an older manager in front of the leader does, and then as a current one.
func (c *cluster) settlesForDeployer(p project.Project, want string) {
	c.Helper()
	p.Checked = ask[project.Stored](c, project.RouteStored, "shop", nil).Digest
	if _, err := c.call(post+"plan", "shop", p); !errdefs.IsPermissionDenied(err) {
		c.Errorf("with grants that were checked for the checkout: %v", err)
	}

	question := project.Unsettled{Services: p.Services, Binds: p.Binds, Ungranted: strings.Fields(boundSources(p.Services[0]))}
	ask[project.SettledPaths](c, project.RouteSettle, "shop", question).ApplyTo(&p)
	if got := boundSources(p.Services[0]); got != want {
		c.Errorf("a deployer binds %s, want %s", got, want)
	}
	c.plan(p)
}

func boundSources(s project.Service) string {
	var sources []string
	for _, m := range ledger.BindsOf(&s.Spec) {
		sources = append(sources, m.Source)
	}
	return strings.Join(sources, " ")
}

func TestAReleaseFolderThatIsNotUsedIsNamed(t *testing.T) {
	explains := func(text string) bool {
		return strings.Contains(text, "/r/1") && strings.Contains(text, `"${PWD}:/conf"`) && strings.Contains(text, "stay behind")
	}

	inCluster(t, func(c *cluster) {
		first, second := checkout("/r/1 web .:/conf+"), checkout("/r/2 web .:/conf+")
		c.deploy(first, project.Succeeded)

		second.Binds[0].Seeds[0].Content = []byte("2")
		d := c.apply(second)
		time.Sleep(3 * time.Second) // In virtual time: the new task has its node, and is still monitored.
		c.must(c.resolveSeeds(c.conflictOfWeb("1", true)))
		if cause := c.await(d, project.Failed).Cause; !explains(cause.Message) {
			t.Errorf("the failure: %s", cause.Message)
		}

		second.Binds[0].Relative = false
		c.deploy(second, project.Succeeded)
		if got := boundSources(project.Service{Spec: *c.service("web").Spec}); got != "/r/2" {
			t.Errorf("after the advice, the service binds %s", got)
		}
	})
}
