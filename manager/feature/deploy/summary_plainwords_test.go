package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestAPlanShowsPlainWords(t *testing.T) {
	const hidden = "(hidden) → (hidden, changed)"
	use := func(kind project.UseKind, key, text string) project.Use {
		return project.Use{Kind: kind, Object: "shop_web", Key: key, Text: []string{text}}
	}
	ofVariable := use(project.UseEnv, "MODE", "${X}")
	ofEnvFile := project.Use{Kind: project.UseEnvFile, Object: "shop_web", Key: "MODE", File: "app.env"}

	for _, test := range []struct {
		name          string
		uses          []project.Use
		before, after string // the values of MODE
		beside        string // another entry, in which VALUE stands for that value
		want          string
	}{
		{name: "a number", uses: []project.Use{ofVariable}, before: "0", after: "1", want: "0 → 1"},
		{name: "a word", uses: []project.Use{ofVariable}, before: "staging", after: "production", want: "staging → production"},
		{name: "a key of an env_file", uses: []project.Use{ofEnvFile}, before: "false", after: "true", want: "false → true"},
		{name: "it was empty", uses: []project.Use{ofVariable}, after: "true", want: "→ true"},
		{name: "the old value is not plain", uses: []project.Use{ofVariable}, before: "x7", after: "true", want: hidden},
		{name: "the new value is not plain", uses: []project.Use{ofEnvFile}, before: "true", after: "x7", want: hidden},
		{name: "the variable's name", uses: []project.Use{use(project.UseEnv, "MODE", "${DB_PASSWORD}")}, before: "1234", after: "5678", want: hidden},
		{name: "a URL's password", uses: []project.Use{ofVariable, use(project.UseEnv, "URL", "pg://u:${X}@db")}, before: "sun", after: "moon", want: hidden},
		{name: "a secret's content", uses: []project.Use{ofVariable, use(project.UseSecret, "", "${X}")}, before: "sun", after: "moon", want: hidden},
		{name: "a password in the same env_file", uses: []project.Use{ofEnvFile}, before: "sun", after: "moon", beside: "URL=pg://u:VALUE@db", want: hidden},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				file := func(value string) project.Project {
					p := shop(app("web", "a"))
					container := p.Services[0].Spec.TaskTemplate.ContainerSpec
					container.Env = append([]string{"MODE=" + value}, strings.Fields(strings.ReplaceAll(test.beside, "VALUE", value))...)
					p.Source = &project.Source{Uses: test.uses, Values: map[string]string{"X": value, "DB_PASSWORD": "unused"}}
					if slices.Contains(test.uses[0].Text, "${DB_PASSWORD}") {
						p.Source.Values = map[string]string{"DB_PASSWORD": value}
					}
					return p
				}
				c.deploy(file(test.before), project.Succeeded)

				summary := c.plan(file(test.after)).Changes[0].Summary

				if !strings.Contains(summary[0], "MODE") || !strings.HasSuffix(summary[0], test.want) {
					c.Errorf("got %q, want %q", summary, test.want)
				}
			})
		})
	}
}
