package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// withPassword is a project whose shell has a password for a health check and a label.
func withPassword(password string, more ...option) project.Project {
	const spec = `"Labels":{"dump":"-p%s"},"TaskTemplate":{"ContainerSpec":{"Healthcheck":{"Test":["CMD","redis-cli","-a",%[1]q]}}}`
	p := shop(app("web", "v1", append(more, with(spec, password))...))
	p.Source = &project.Source{Values: map[string]string{"REDIS_PASSWORD": password}}
	return p
}

func TestAPasswordThatTheShellRotatesIsHidden(t *testing.T) {
	inCluster(t, func(c *cluster) {
		hidden := func(answer any) {
			c.Helper()
			if text := string(ledger.Encode(answer)); strings.Contains(text, "hunter") || !strings.Contains(text, "(hidden") {
				c.Errorf("got %s", text)
			}
		}
		c.deploy(withPassword("hunter1"), project.Succeeded)
		hidden(c.plan(withPassword("hunter2")))
		c.deploy(withPassword("hunter2"), project.Succeeded)
		c.refuses("apply", withPassword("hunter3", with(`"Labels":{"skein.autoscale.max":"hunter3"}`)), `"(hidden)"`)

		// The kept sources have the values too.
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			tx.Add(appvars.Remembered.Delete("shop"))
			return nil
		}))
		hidden(ask[any](c, "GET /skein/stacks/{id}/diff", "shop", nil))
		if label := c.service("web").Spec.Labels["dump"]; label != "-phunter2" {
			c.Errorf("the service has %q", label)
		}
	})
}

func TestWhichValuesAreHiddenInALog(t *testing.T) {
	for _, test := range []struct{ name, value string }{
		{name: "set by hand", value: "quick-fox7"},
		{name: "from the folder", value: "lazy-dog8"},
		{name: "a password that the file spells out", value: "yellowtulip"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.changeVariables(settingOf("MOTTO", "quick-fox7"))
				file := shop(app("web", "v1", with(`"TaskTemplate":{"ContainerSpec":{"Env":["DB_PASSWORD=yellowtulip"]}}`)))
				file.Source = &project.Source{Basis: 1, Values: map[string]string{"SLOGAN": "lazy-dog8"}}
				c.deploy(file, project.Succeeded)

				hider, err := appvars.NewLogHider(c.store, c.service("web").Id)
				c.must(hider, err)

				if got := hider.Hide("giving up on " + test.value); got != "giving up on "+redact.Hidden {
					c.Errorf("got %q", got)
				}
			})
		})
	}
}

func TestEarlierValuesStayHiddenFromReaders(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := []string{"first value", "second value", "third value"}
		for _, value := range want {
			c.changeVariables(settingOf("A", value))
		}
		c.changeVariables(project.VariableChange{Unset: []string{"A"}})
		if got := ask[redact.Exposed](c, project.RouteExposed, "shop", nil).Confidential; !slices.Equal(got, want) {
			c.Errorf("got %q", got)
		}
	})
}

func TestARefusalNamesARemovedServiceWhoseNameIsAValue(t *testing.T) {
	inCluster(t, func(c *cluster) {
		source := &project.Source{Values: map[string]string{"CONTAINER_NAME": "shop_worker"}}
		before := shop(app("web", "v1"), app("worker", "v1", storedIn("jobs:/jobs")))
		before.Source = source
		c.deploy(before, project.Succeeded)
		c.claimAll()

		after := shop(app("web", "v1"))
		after.Source = source
		refusal := c.planReviewed(after, project.Review{}).Refusal()
		if refusal == nil || !strings.Contains(refusal.Error(), "service shop_worker would be removed") {
			c.Errorf("got %v, want the service's name", refusal)
		}
	})
}
