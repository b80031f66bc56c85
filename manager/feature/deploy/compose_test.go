package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestServicesThatShareAPath(t *testing.T) {
	user := func(name, bind string, more ...option) project.Service {
		return app(name, "v1", append(more, mounts(), binds(bind))...)
	}
	// in has the paths below /app as those of the project, unless the client is one that sends none.
	in := func(services ...project.Service) project.Project {
		p := shop(services...)
		p.Binds = []project.Bind{found("/app/data"), found("/app/other")}
		return p
	}
	web, worker := user("web", "/app/data:/d"), user("worker", "/app/data:/d")
	nas := func(name string, more ...option) project.Service { return user(name, "/nas/data:/d", more...) }
	anywhere := with(`"Labels":{"skein.volume.home":"off"}`)
	type deploys = []project.Project
	for name, c := range map[string]struct {
		deploys
		nodes   int
		warning string // of the last
	}{
		"two writers":              {deploys{in(web, worker)}, 1, ""},
		"a reader of a part":       {deploys{in(web, user("proxy", "/app/data/public:/d:ro"))}, 1, ""},
		"replicas":                 {deploys{in(user("web", "/app/data:/d", replicas(3)))}, 1, ""},
		"one that is added":        {deploys{in(web), in(web, worker)}, 1, ""},
		"by way of a volume":       {deploys{in(web, user("worker", "/app/data:/d", mounts("v")), app("cron", "v1", mounts("v")))}, 1, ""},
		"paths of their own":       {deploys{in(web, user("db", "/app/other:/d"))}, 2, ""},
		"apart already":            {deploys{shop(web, worker), in(web, worker)}, 2, "skein volume adopt PATH"},
		"outside the project":      {deploys{in(nas("web"), nas("worker"))}, 2, ""}, // These nodes report no local disk.
		"outside, with replicas":   {deploys{in(nas("web", replicas(2)))}, 2, ""},
		"outside, with a reader":   {deploys{in(nas("web"), user("proxy", "/nas/data:/d:ro"))}, 2, "may not see the same files in /nas/data"},
		"outside, in a group":      {deploys{in(nas("web", chosen), nas("worker", chosen))}, 1, ""},
		"outside, on one node":     {deploys{in(nas("web", on("n1")), nas("worker", on("n1")))}, 1, ""},
		"outside, on every node":   {deploys{in(nas("web", anywhere), nas("worker", anywhere))}, 2, ""},
		"a socket is not any data": {deploys{in(user("web", "/run/a.sock:/s"), user("worker", "/run/a.sock:/s"))}, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(cl *cluster) {
				var d project.Deploy
				for _, p := range c.deploys {
					d = cl.deploy(p, project.Succeeded)
				}
				said := strings.Join(slices.DeleteFunc(d.Warnings, func(w string) bool { return !strings.Contains(w, "same files") }), "\n")
				if nodes := cl.nodes(); len(nodes) != c.nodes || !strings.Contains(said, c.warning) || c.warning == "" && said != "" {
					t.Errorf("on %v with %q, want %d nodes and %q", nodes, said, c.nodes, c.warning)
				}
				cl.is(c.deploys[len(c.deploys)-1])
			})
		})
	}
}

func TestThePlanSaysWhatBecomesReadOnly(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file, decided := found("/app/conf", "", "text"), found("/app/conf", "", "text")
		decided.Decided = project.BindFiles
		says := func(bind string, b project.Bind) bool {
			return strings.Contains(strings.Join(c.plan(bound(app("web", "v1", binds(bind)), b)).Warnings, ""), "./conf: uploaded and mounted read-only")
		}
		if !says("/app/conf:/c", file) || says("/app/conf:/c:ro", file) || says("/app/conf:/c", decided) {
			c.Error("want the line for a bind without :ro that the files have not decided, and for no other")
		}
	})
}

func TestAServiceThatEndsIsToldTheRule(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("setup", "exit", mounts())), project.Failed, "exit code 0. A service is expected to keep running", `give it restart: \"no\"`)
		c.deploy(shop(app("setup", "exit", mounts(), with(`"TaskTemplate":{"RestartPolicy":{"Condition":"none"}}`))), project.Succeeded)
		if d := c.deploy(shop(app("setup", "crash", mounts())), project.RolledBack); strings.Contains(d.Cause.Message, "restart") {
			c.Errorf("a crash got the advice: %s", d.Cause.Message)
		}
	})
}

func TestADataOnlyContainerMayEnd(t *testing.T) {
	inCluster(t, func(c *cluster) {
		working := with(`"TaskTemplate":{"ContainerSpec":{"Args":["httpd"]}}`)
		file := shop(app("data", "busybox:1", mounts("v")), app("web", "busybox:1", mounts("v"), working), app("db", "postgres", mounts("v")))
		c.deploy(file, project.Succeeded)
		c.is(file)
		for name, want := range map[string]bool{"data": true, "web": false, "db": false} {
			policy := c.service(name).Spec.TaskTemplate.RestartPolicy
			if mayEnd := policy != nil && policy.Condition == "none"; mayEnd != want {
				c.Errorf("service %s has the restart policy %+v", name, policy)
			}
		}
	})
}
