package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api/project"
)

func TestNoChangeEmptiesADeployedCredential(t *testing.T) {
	emptying := func(names ...string) project.VariableChange {
		change := project.VariableChange{Set: map[string]string{}}
		for _, name := range names {
			change.Set[name] = ""
		}
		return change
	}
	forPreviews := emptying("API_KEY")
	forPreviews.Previews = true

	for _, test := range []struct {
		name    string
		before  func(c *cluster)
		change  project.VariableChange
		refuses string // the names; empty if it passes
	}{
		{name: "a variable and a key", change: emptying("API_KEY", "BANNER", "TOKEN"), refuses: "API_KEY TOKEN"},
		{name: "a stored one", before: func(c *cluster) { c.changeVariables(settingOf("MAIL_PASSWORD", "x1")) }, change: emptying("MAIL_PASSWORD"), refuses: "MAIL_PASSWORD"},
		{name: "a removed stack", before: func(c *cluster) { c.playKeys("rm") }, change: emptying("API_KEY"), refuses: "API_KEY"},
		{name: "a purged stack", before: func(c *cluster) { c.must(c.call(removeRoute, "shop?purge=1", nil)) }, change: emptying("API_KEY")},
		{name: "a committed one", before: func(c *cluster) { c.playKeys("committed key-1") }, change: emptying("API_KEY")},
		{name: "one that says that there is none", before: func(c *cluster) { c.changeVariables(settingOf("API_KEY", "null")) }, change: emptying("API_KEY")},
		{name: "after unset", before: func(c *cluster) { c.changeVariables(project.VariableChange{Unset: []string{"API_KEY"}}) }, change: emptying("API_KEY")},
		{name: "a setting", before: func(c *cluster) { c.changeVariables(settingOf("BANNER", "sale")) }, change: emptying("BANNER")},
		{name: "a new one", change: emptying("MAIL_PASSWORD")},
		{name: "for previews", change: forPreviews},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playKeys("deploy a key-1")
				if test.before != nil {
					test.before(c)
				}
				if test.refuses == "" {
					c.changeVariables(test.change)
					return
				}

				version := c.appRecord().Version
				_, err := c.call(post+"variables", "shop", test.change)
				if !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), `"skein env unset --stack shop `+test.refuses+`"`) {
					c.Errorf("got %v", err)
				}
				if c.appRecord().Version != version {
					c.Error("the change was stored")
				}
			})
		})
	}
}

func TestTheRecordSaysWhatUnsetWouldDo(t *testing.T) {
	for _, test := range []struct {
		name, text, want string
	}{
		{"no default", "pg://u:${TOKEN}@db", "URL of shop_web would get an empty value"},
		{"an empty default", "pg://u:${TOKEN:-}@db", "URL of shop_web would get an empty value"},
		{"a default", "pg://u:${TOKEN:-dev}@db", "URL of shop_web would get the file's default"},
		{"required", "pg://u:${TOKEN:?}@db", "URL of shop_web requires a value"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				p := c.withKeys("a", "key-1")
				p.Source.Uses[1].Text = []string{test.text}
				c.deploy(p, project.Succeeded)

				listed := ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop", nil).Variables
				key, token := listed[0], listed[1]
				if !key.IsCredential || !slices.Equal(key.IfUnset, []string{"API_KEY of shop_web would be removed"}) {
					c.Errorf("got %+v", key)
				}
				if !token.IsCredential || !slices.Equal(token.IfUnset, []string{test.want, "secret shop_key requires a value"}) {
					c.Errorf("got %+v", token)
				}
			})
		})
	}
}
