package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func TestVerdictOfAnUpdateAfterLaterWrites(t *testing.T) {
	type steps = []func(*cluster)
	var (
		restarted = with(`"TaskTemplate":{"ForceUpdate":1}`)
		variable  = with(`"TaskTemplate":{"ContainerSpec":{"Env":["A=1"]}}`)
		confined  = with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname!=other"]}}`)
		labelled  = with(`"Labels":{"team":"a"}`)
		rollsBack = with(`"UpdateConfig":{"FailureAction":"rollback"}`)
	)
	web := func(image string, options ...option) func(*cluster) {
		return func(c *cluster) { c.send(app("web", image, options...)) }
	}
	deploy := func(image string) func(*cluster) {
		return func(c *cluster) { c.apply(shop(app("web", image))) }
	}
	port := func(published string) option {
		return with(`"EndpointSpec":{"Ports":[{"PublishedPort":` + published + `,"TargetPort":80}]}`)
	}
	rollBack := func(c *cluster) {
		svc := c.service("web")
		c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version, Rollback: "previous"}))
	}
	complete := func(*cluster) { time.Sleep(time.Minute) }

	// Revision 1 has the image v1. The first step is the update that is judged, and each step takes a second.
	for _, test := range []struct {
		name        string
		steps       steps
		want        project.State
		overtakenBy uint64
		text        string
	}{
		{"the former image", steps{web("v2"), web("v1")}, project.RolledBack, 0, "has restored the former Image"},
		{"a deploy of the former image", steps{web("v2"), deploy("v1")}, project.RolledBack, 0, "deploy shop.3"},
		{"restored, and then scaled", steps{web("v2"), web("v1"), web("v1", replicas(2))}, project.RolledBack, 0, "revision 3"},
		{"restored, and written again", steps{web("v2"), web("v1"), web("v2")}, project.Succeeded, 0, ""},
		{"restored after a restart", steps{web("v2"), web("v2", restarted), web("v1", restarted)}, project.RolledBack, 0, "revision 4"},
		{"rolled back", steps{web("v2"), rollBack}, project.RolledBack, 0, "somebody asked"},
		{"rolled back twice", steps{web("v2"), rollBack, rollBack}, project.Succeeded, 0, ""},
		{"its port is removed", steps{web("v1", port("8081")), web("v1")}, project.RolledBack, 0, "Ports.8081"},
		{"its constraint is removed", steps{web("v1", confined), web("v2")}, project.RolledBack, 0, "Constraints"},
		{"overtaken, and then restored", steps{web("v2"), web("v3"), web("v1")}, project.RolledBack, 0, "revision 4"},

		{"a third image", steps{web("v2"), web("v3")}, project.Succeeded, 3, "has overtaken this update"},
		{"a third port", steps{web("v1", port("8081")), web("v1", port("8082"))}, project.Succeeded, 3, "Ports.8081"},
		{"a deploy of a third image", steps{web("v2"), deploy("v3")}, project.Succeeded, 3, "deploy shop.3"},
		{"a third image that completes before a fourth", steps{web("v2"), web("v3"), complete, web("v4")}, project.Succeeded, 3, ""},
		{"a third image that pauses", steps{web("v2"), web("crash", askedToPause)}, project.Failed, 3, "exit (3)"},
		{"a third image that is rolled back", steps{web("v2"), web("crash", rollsBack)}, project.RolledBack, 0, "exit (3)"},

		{"restored after it was out", steps{web("v2"), complete, web("v1")}, project.Succeeded, 0, ""},
		{"a deploy after it was out", steps{web("v2"), complete, deploy("v1")}, project.Succeeded, 0, ""},
		{"replaced after it was out", steps{web("v2"), complete, web("v3")}, project.Succeeded, 0, ""},
		{"out together with a later write", steps{web("v2"), web("v2", variable), complete, web("v1")}, project.Succeeded, 0, ""},
		{"out before a restart", steps{web("v2"), complete, web("v2", restarted), complete, web("v1")}, project.Succeeded, 0, ""},

		{"another field", steps{web("v2"), web("v2", variable)}, project.Succeeded, 0, ""},
		{"its constraint stays", steps{web("v1", confined), web("v2", confined)}, project.Succeeded, 0, ""},
		{"scaling", steps{web("v2"), web("v2", replicas(2))}, project.Succeeded, 0, ""},
		{"a restart", steps{web("v2"), web("v2", restarted)}, project.Succeeded, 0, ""},
		{"its label and replicas are restored", steps{web("v2", labelled, replicas(2)), web("v2")}, project.Succeeded, 0, ""},
		{"it is itself a restart", steps{web("v1", restarted), web("v2")}, project.Succeeded, 0, ""},
		{"it has changed nothing", steps{func(*cluster) {}, deploy("v2"), web("v1")}, project.Succeeded, 0, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1")), project.Succeeded)
				complete(c)

				since := time.Unix(0, c.service("web").Meta.Updated).UTC().Format(time.RFC3339Nano)
				for _, step := range test.steps {
					step(c)
					time.Sleep(time.Second)
				}

				var v project.ServiceVerdict
				for began := time.Now(); !v.State.Done() && time.Since(began) < 3*time.Minute; {
					v = ask[project.ServiceVerdict](c, "GET /skein/updates/{id}", "shop_web?wait=1&change=update&replicas=1&since="+since, nil)
				}

				if v.State != test.want || v.OvertakenBy != test.overtakenBy || !strings.Contains(string(ledger.Encode(v)), test.text) {
					c.Errorf("want %s, overtaken by %d, with %q: %s", test.want, test.overtakenBy, test.text, ledger.Encode(v))
				}
				if warns := len(v.Warnings) > 0; warns != (test.overtakenBy != 0) {
					c.Errorf("warnings: %q", v.Warnings)
				}
			})
		})
	}
}
