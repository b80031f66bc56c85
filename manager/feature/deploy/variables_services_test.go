package deploy

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func settingFor(service, name, value string) project.VariableChange {
	return project.VariableChange{Set: map[string]string{name: value}, Services: []string{service}, Explicit: true}
}

func TestAVariableForANamedService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		dbHas := func(want ...string) {
			c.Helper()
			if got := c.service("db").Spec.TaskTemplate.ContainerSpec.Env; !slices.Equal(got, want) {
				c.Fatalf("db has %v, want %v", got, want)
			}
		}
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.refuses("variables", settingFor("bd", "TZ", "one"), "no service bd")
		c.refuses("variables", settingFor("", "TZ", "one"), "invalid name")
		c.changeVariables(settingFor("db", "TZ", "one"))
		dbHas("TZ=one")
		c.changeVariables(settingOf("TZ", "two"))
		c.deploy(c.fromFiles("b", "old"), project.Succeeded) // by a client that knows no named services
		dbHas("TZ=two")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		dbHas("TZ=two")
		c.webHas("a x1 [URL=pg://old@db] old")
		if got := c.appRecord().Variables[1]; !slices.Equal(got.UsedBy, []string{"shop_db"}) || got.Pending != nil {
			c.Errorf("the record has %+v", got)
		}
		c.changeVariables(project.VariableChange{Unset: []string{"TZ"}})
		dbHas()

		c.changeVariables(settingOf("TZ", "three"))
		dbHas()
		c.changeVariables(settingFor("shop_db", "TZ", "three"))
		c.deploy(c.fromFiles("c", "old"), project.Succeeded)
		dbHas("TZ=three")
		c.webHas("c x1 [TZ=three URL=pg://old@db] old")
	})
}

func TestAVariableForAPlaceholder(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(image string) project.Project {
			p := networkedShop(app("db", image), app("api", "v1", aliased("api"), after("db", project.Healthy)))
			p.Source = c.fromFiles("a", "old").Source
			return p
		}
		c.deploy(version("hang"), project.Failed)
		c.changeVariables(settingFor("api", "TZ", "one"))
		if !placeholder.Is(c.service("api").Spec) {
			c.Fatal("api is no placeholder")
		}
		c.deploy(version("v1"), project.Succeeded)
		if got := c.service("api").Spec.TaskTemplate.ContainerSpec.Env; !slices.Equal(got, []string{"TZ=one"}) {
			c.Errorf("api has %v", got)
		}
	})
}

func TestAComparisonOfRevisionsHidesVariables(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		var numbers []uint64
		for _, value := range []string{"quick-fox", "sleepy-fox"} {
			c.changeVariables(settingFor("db", "MOTTO", value))
			numbers = append(numbers, c.service("db").Revision)
		}
		for show, want := range map[bool]int{false: 0, true: 2} {
			list, err := c.control.ListRevisions(c.Context(), &api.RevisionsRequest{Ref: "shop_db", Numbers: numbers, ShowCredentials: show})
			c.must(nil, err)
			for i := range numbers {
				var revision endpoint.Revision
				c.must(nil, json.Unmarshal(list.Json[i], &revision))
				if got := string(ledger.Encode(revision.FromOther)); !strings.Contains(got, "MOTTO") || strings.Count(got, "fox") != want {
					c.Errorf("with ShowCredentials %v: %s", show, got)
				}
			}
		}
	})
}
