package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

func TestAServiceKeepsItsVariable(t *testing.T) {
	inEnvironment := func(service, key, text string) project.Use {
		return project.Use{Kind: project.UseEnv, Object: "shop_" + service, Key: key, Text: []string{text}}
	}
	ofOther := inEnvironment("db", "RELAY", "${SMTP}")
	ofBuild := project.Use{Kind: project.UseBuild, Object: "shop_web", Key: "services.web.build.args.SMTP", Text: []string{"${SMTP}"}}

	// deploy sends what a client makes of files with these uses, while SMTP is "one".
	deploy := func(c *cluster, image string, uses ...project.Use) {
		file := c.fromFiles(image, "old")
		file.Source.Uses = append(file.Source.Uses, uses...)
		for _, use := range uses {
			text, err := variables.Render(use.Text[0], map[string]string{"SMTP": "one"})
			c.must(nil, err)
			i := slices.IndexFunc(file.Services, func(s project.Service) bool { return s.Spec.Name == use.Object })
			variables.Write(&file.Services[i].Spec, use, []string{text})
		}
		c.deploy(file, project.Succeeded)
	}

	for _, test := range []struct {
		name    string
		mention project.Use
		then    func(*cluster)
		want    []string
	}{
		{"another service mentions it", ofOther, func(*cluster) {}, []string{"one"}},
		{"a build mentions it", ofBuild, func(*cluster) {}, []string{"one"}},
		{"the mention goes again", ofOther, func(c *cluster) { deploy(c, "c") }, []string{"one"}},
		{"a new value", ofBuild, func(c *cluster) {
			c.changeVariables(settingOf("SMTP", "two"))
			deploy(c, "c", ofBuild)
		}, []string{"two"}},
		{"a rollback to before it was set", ofOther, func(c *cluster) {
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		}, []string{"one"}},
		{"unset", ofBuild, func(c *cluster) {
			c.changeVariables(project.VariableChange{Unset: []string{"SMTP"}})
			deploy(c, "c", ofBuild)
		}, nil},
		{"its own entry replaces it", ofOther, func(c *cluster) {
			deploy(c, "c", ofOther, inEnvironment("web", "SMTP", "own"))
		}, []string{"own"}},
		{"its own entry is deleted, also after a rollback", inEnvironment("web", "SMTP", "${SMTP}"), func(c *cluster) {
			deploy(c, "c")
			c.play("service-rollback")
			deploy(c, "d")
		}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				deploy(c, "a")
				c.changeVariables(settingOf("SMTP", "one"))
				deploy(c, "b", test.mention)
				test.then(c)

				entry := project.Use{Kind: project.UseEnv, Key: "SMTP"}
				if got := variables.Read(c.service("web").Spec, entry); !slices.Equal(got, test.want) {
					c.Errorf("web has %q, want %q", got, test.want)
				}
				if got := variables.Read(c.service("db").Spec, entry); got != nil {
					c.Errorf("db has got %q", got)
				}
			})
		})
	}
}
