package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// mounts gives a service of a Compose file volumes: NAME or NAME:ro.
func mounts(volumes ...string) option {
	return func(s *project.Service) {
		s.Spec.Labels[project.LabelReader] = project.ReaderCompose
		for _, v := range volumes {
			name, readOnly := strings.CutSuffix(v, ":ro")
			c := s.Spec.TaskTemplate.ContainerSpec
			c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeVolume, Source: name, Target: "/" + name, ReadOnly: readOnly})
		}
	}
}

var chosen = with(`"Labels":{"skein.volume.group":"g"}`)

func placed(text string) option { return with(`"TaskTemplate":{"Placement":{%s}}`, text) }
func on(node string) option     { return placed(`"Constraints":["node.hostname==` + node + `"]`) }

// nodes lists where the stack's tasks run, and where its jobs ran.
func (c *cluster) nodes() []string {
	used := map[string]bool{}
	c.store.View(func(tx store.ReadTx) {
		for _, t := range tx.Tasks() {
			if t.State == api.TaskRunning || t.State == api.TaskComplete {
				used[t.NodeID] = true
			}
		}
	})
	return ledger.SortedKeys(used)
}

// moveVolume waits until the volume's tasks have ended: a verdict does not wait for those that a deploy scales away.
func (c *cluster) moveVolume(volume, from, to string) {
	c.Helper()
	move := &api.VolumeMove{Volumes: []string{volume}, FromNode: from, ToNode: to}
	w := c.store.Watch(store.KindTask)
	defer w.Close()
	for {
		var err error
		var changes []*api.Change
		w.Take()
		c.store.View(func(tx store.ReadTx) {
			catalog := volumes.Open(tx, nil)
			err, changes = catalog.Move(move), catalog.Changes()
		})
		if err == nil {
			storetest.Commit(c, c.store, changes...)
			return
		}
		select {
		case <-w.C():
		case <-time.After(time.Minute):
			c.Fatal(err)
		}
	}
}

func TestServicesThatShareVolumes(t *testing.T) {
	type deploys = []project.Project
	a := func(o ...option) project.Service { return app("a", "v1", o...) }
	b := func(o ...option) project.Service { return app("b", "v1", o...) }
	x, docker, own := mounts("x"), with(`"Labels":{%q:""}`, project.LabelReader), with(`"Labels":{"skein.volume.home":"on"}`)
	for name, test := range map[string]struct {
		deploys deploys
		nodes   int
		warning string
	}{
		"at once":               {deploys{shop(a(x, replicas(3)), b(mounts("x:ro"), replicas(2)))}, 1, ""},
		"through a later third": {deploys{shop(a(x), b(mounts("y")), app("c", "v1", mounts("x", "y"), after("a", project.Healthy)))}, 1, ""},
		"a job fills it":        {deploys{shop(a(x, hook("before")), b(x, replicas(4)))}, 1, ""},
		"the last is bound":     {deploys{shop(a(x), b(x, on("n2"), after("a", project.Healthy)))}, 1, ""},
		"a job is added":        {deploys{shop(a(x)), shop(a(x), b(x, hook("before")))}, 1, ""},
		"a profile is added":    {deploys{shop(a(x)), {Services: []project.Service{b(x, replicas(3))}}}, 1, ""},
		"scaled":                {deploys{shop(a(x), b(x)), shop(a(x, replicas(0)), b(x, replicas(5)))}, 1, ""},
		"two groups":            {deploys{shop(a(x), b(x), app("c", "v1", mounts("y")), app("d", "v1", mounts("y")))}, 2, ""},
		"one service":           {deploys{shop(a(x, replicas(4)))}, 1, ""},
		"one that has copies":   {deploys{shop(a(x, docker, replicas(4))), shop(a(x, replicas(4)))}, 4, ""},
		"nobody writes":         {deploys{shop(a(mounts("x:ro")), b(mounts("x:ro")))}, 2, ""},
		"read as by docker":     {deploys{shop(a(x, docker), b(x, docker))}, 2, ""},
		"turned off":            {deploys{shop(a(x, own), b(x))}, 2, ""},
		"bound apart":           {deploys{shop(a(x, on("n1")), b(x, on("n2")))}, 2, "constraints differ"},
		"spread":                {deploys{shop(a(x, replicas(4), placed(`"MaxReplicas":1`)), b(x))}, 4, "shop_a spreads"},
		"deployed apart":        {deploys{shop(a(x, docker), b(x, docker)), shop(a(x), b(x, replicas(4)))}, 4, "they have volumes on"},
		"named when apart":      {deploys{shop(a(x, docker), b(x, docker)), shop(a(x, chosen), b(x, chosen))}, 2, "they have volumes on"},
		"scaled down before":    {deploys{shop(a(x, docker, replicas(3))), shop(a(x, replicas(0)), b(x))}, 1, "they have volumes on"},
		"deployed together":     {deploys{shop(a(x, docker, on("n1")), b(x, docker, on("n1"))), shop(a(x), b(x, replicas(4)))}, 1, ""},
		"one has a name":        {deploys{shop(a(x, chosen), b(x, replicas(4)))}, 1, ""},
		"one keeps copies":      {deploys{shop(a(x, own, replicas(4)), b(x, after("a", project.Healthy)), app("c", "v1", x))}, 4, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				var plan project.Plan
				for _, p := range test.deploys {
					plan = c.plan(p)
					c.deployAllowing(p, project.Succeeded, "x")
					c.is(p)
				}
				nodes, warnings := c.nodes(), strings.Join(plan.Warnings, "")
				if len(nodes) != test.nodes || !strings.Contains(warnings, test.warning) || test.warning == "" && warnings != "" {
					c.Errorf("nodes %v, warnings %q; want %d and %q", nodes, warnings, test.nodes, test.warning)
				}
				for _, change := range plan.Changes {
					for _, task := range change.Tasks {
						if task.To != "" && !slices.Contains(nodes, task.To) {
							c.Errorf("planned %+v, but the nodes are %v", task, nodes)
						}
					}
				}
			})
		})
	}
}

// TestVolumeGroupFollowsItsVolumes: a task waits rather than start with an empty volume, and goes where the volumes are moved.
func TestVolumeGroupFollowsItsVolumes(t *testing.T) {
	inCluster(t, func(c *cluster) {
		unfit := func(p project.Project, want string) {
			if plan := c.plan(p); plan.Fits() || !strings.Contains(string(ledger.Encode(plan)), want) {
				c.Errorf("want %q: %s", want, ledger.Encode(plan))
			}
		}
		x, y := mounts("x"), mounts("y")
		unfit(shop(app("a", "v1", x, memory(3000)), app("b", "v1", x, memory(3000))), "insufficient resources on 1 node")
		c.deploy(shop(app("a", "v1", x, on("n1")), app("b", "v1", y, on("n2"))), project.Succeeded)
		joined := shop(app("a", "v1", x, chosen), app("b", "v1", x, y, replicas(2)))
		unfit(joined, "has x on n1 and y on n2")

		c.deploy(shop(app("a", "v1", x, replicas(0)), app("b", "v1", y)), project.Succeeded)
		c.moveVolume("x", "n1", "n2")
		c.resign()
		c.elect()
		if c.deploy(joined, project.Succeeded); !slices.Equal(c.nodes(), []string{"n2"}) {
			c.Errorf("nodes %v, want n2", c.nodes())
		}
	})
}

func TestConstraintsOfVolumeGroups(t *testing.T) {
	inCluster(t, func(c *cluster) {
		x := mounts("x")
		for _, node := range []string{"n1", "n2"} { // jobs alone follow their constraints
			c.deploy(shop(app("a", "v1", x, hook("before")), app("b", "v1", x, hook("after"), on(node))), project.Succeeded)
		}
		c.deploy(shop(app("db", "v1", x)), project.Succeeded)
		away := placed(`"Constraints":["node.hostname!=` + c.nodes()[0] + `"]`)
		plan := c.plan(shop(app("db", "v1", x), app("backup", "v1", x, away)))
		if plan.Fits() || slices.ContainsFunc(plan.Changes, func(ch project.Change) bool { return ch.Name == "shop_db" && len(ch.Tasks) > 0 }) {
			c.Errorf("backup must wait, and db go on: %s", ledger.Encode(plan))
		}
	})
}

func TestWhichDataIsNewToAStack(t *testing.T) {
	for _, test := range []struct {
		name   string
		before []project.Service
		next   project.Service
		isNew  bool
	}{
		{name: "the first deploy", next: app("db", "v1", mounts("x")), isNew: true},
		{name: "a new mount", before: []project.Service{app("db", "v1")}, next: app("db", "v1", mounts("x")), isNew: true},
		{name: "a new path", before: []project.Service{app("db", "v1")}, next: app("db", "v1", binds("/srv/x:/x")), isNew: true},
		{name: "a new image", before: []project.Service{app("db", "v1", mounts("x"))}, next: app("db", "v2", mounts("x"))},
		{name: "the same path", before: []project.Service{app("db", "v1", binds("/srv/x:/x"))}, next: app("db", "v2", binds("/srv/x:/x"))},
		{name: "a renamed service", before: []project.Service{app("db", "v1", mounts("x"))}, next: app("postgres", "v1", mounts("x"))},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.before != nil {
					c.deploy(shop(test.before...), project.Succeeded)
				}

				planned := c.plan(shop(test.next)).Volumes
				if len(planned) != 1 || planned[0].WasMounted == test.isNew {
					c.Errorf("got %+v", planned)
				}
			})
		})
	}
}

func TestPlanNamesVolumes(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for _, step := range []struct {
			service project.Service
			want    string
		}{
			{app("db", "v1", mounts("x")), "x created empty;"},
			{app("postgres", "v1", mounts("x")), "x kept;"},
			{app("postgres", "v1", mounts("y")), "x left unused;y created empty;"},
			{app("postgres", "v2", mounts("y")), "y kept;"},
		} {
			got := ""
			for _, v := range c.plan(shop(step.service)).Volumes {
				got += v.Name + " " + string(v.Effect) + ";"
			}
			if got != step.want {
				c.Errorf("%s: %q, want %q", step.service.Spec.Name, got, step.want)
			}
			c.deploy(shop(step.service), project.Succeeded)
		}
		if nodes := c.nodes(); len(nodes) != 1 {
			c.Errorf("nodes %v", nodes)
		}
	})
}
