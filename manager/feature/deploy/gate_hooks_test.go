package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

// withKept is the file of a deploy that takes PASS from the stack's record.
func (c *cluster) withKept(image, value string, origin project.ValueOrigin) project.Project {
	p := c.fromFiles(image, value)
	p.Source.Kept = []string{"PASS"}
	if origin != "" {
		p.Source.Origins = map[string]project.ValueOrigin{"PASS": origin}
	}
	return p
}

func TestWhichKeptValuesStopAHook(t *testing.T) {
	for _, test := range []struct {
		name, image, value string
		origin             project.ValueOrigin
		onlyHook           bool
		want               string
	}{
		{name: "1 from a shell", image: "b", value: "1", origin: project.ValueFromShell, want: "PASS"},
		{name: "True from a shell", image: "b", value: "True", origin: project.ValueFromShell, want: "PASS"},
		{name: "a password from a shell", image: "b", value: "secret", origin: project.ValueFromShell},
		{name: "no hook runs", image: "a", value: "1", origin: project.ValueFromShell},
		{name: "from a file", image: "b", value: "1", origin: project.ValueFromFile, onlyHook: true},
		{name: "of unknown origin, only for the hook", image: "b", value: "1", onlyHook: true, want: "PASS"},
		{name: "of unknown origin, also for the app", image: "b", value: "1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(c.fromFiles("a", test.value), project.Succeeded)
				p := c.withKept(test.image, test.value, test.origin)
				if test.onlyHook {
					p.Source.Uses = slices.DeleteFunc(p.Source.Uses, func(use project.Use) bool { return use.Object != "shop_migrate" })
				}

				if got := atStake(c.plan(p)); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestAKeptSwitchIsAllowedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		kept := func(image string) project.Project { return c.withKept(image, "1", project.ValueFromShell) }
		c.deploy(c.fromFiles("a", "1"), project.Succeeded)

		c.deploy(kept("a"), project.Succeeded) // It runs no hook, so it settles nothing.
		c.refuses("apply", kept("b"), "allow=PASS")

		c.deployAllowing(kept("b"), project.Succeeded, "PASS")
		c.deploy(kept("c"), project.Succeeded)

		c.deploy(c.fromFiles("d", "1"), project.Succeeded)
		c.refuses("apply", kept("e"), "allow=PASS")
	})
}

func TestNoClientGetsAValueThatWasForOneDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := c.fromFiles("a", "old")
		p.Source.Origins = map[string]project.ValueOrigin{"PASS": project.ValueForOneDeploy}
		c.deploy(p, project.Succeeded)
		if got := c.appRecord(); len(got.Source.Values)+len(got.Variables) > 0 {
			c.Errorf("the record has %v and %v", got.Source.Values, got.Variables)
		}
	})
}
