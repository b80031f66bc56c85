package deploy

import (
	"testing"

	"skein/manager/api/hostname"
	"skein/manager/api/project"
)

func TestHostnamesAreDecidedAtCreation(t *testing.T) {
	compose := with(`"Labels":{%q:%q}`, project.LabelReader, project.ReaderCompose)
	for _, test := range []struct {
		name    string
		options []option
		exists  bool
		want    string
	}{
		{name: "new", options: []option{compose}, want: hostname.BySlot},
		{name: "global", options: []option{compose, with(`"Mode":{"Global":{}}`)}, want: hostname.ByNode},
		{name: "of an earlier release", options: []option{compose}, exists: true},
		{name: "a hook", options: []option{compose, hook(project.HookBefore)}},
		{name: "read as by docker stack deploy"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				file := func(image string) project.Project { return shop(app("db", image, test.options...), app("web", image)) }
				check := func(after string) {
					if got := c.service("db").Spec.Labels[hostname.Label]; got != test.want {
						c.Errorf("after %s the mark is %q, want %q", after, got, test.want)
					}
				}
				if test.exists {
					c.send(file("v1").Services[0])
				}

				c.deploy(file("v1"), project.Succeeded)
				check("the first deploy")
				c.is(file("v1"))

				c.deploy(file("v2"), project.Succeeded)
				check("an update")

				c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
				check("a rollback")
			})
		})
	}
}
