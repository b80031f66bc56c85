package deploy

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// releaseOf is a project whose web has the variables KEY and TAG. A version is "IMAGE" or "IMAGE:TAG", and TAG comes from the folder.
func (c *cluster) releaseOf(version, db string) project.Project {
	image, tag, _ := strings.Cut(version, ":")
	record := c.appRecord()
	values := map[string]string{"KEY": "old", "TAG": tag}
	for _, v := range record.Variables {
		if v.Origin != project.OriginFolder {
			values[v.Name] = v.Value
		}
	}

	environment := with(`"TaskTemplate":{"ContainerSpec":{"Env":["KEY=%s","TAG=%s"]}}`, values["KEY"], values["TAG"])
	file := withSecret(shop(app("db", db), app("web", image, environment, usesKey)), "first")
	file.Source = &project.Source{
		Files: []project.SourceFile{{Name: "compose.yaml"}}, Values: values, Built: []string{"shop_web"}, Basis: record.Version,
		Uses: []project.Use{
			{Kind: project.UseEnv, Object: "shop_web", Key: "KEY", Text: []string{"${KEY}"}},
			{Kind: project.UseEnv, Object: "shop_web", Key: "TAG", Text: []string{"${TAG}"}},
		},
	}
	return file
}

// playWithVariables is play with the steps "release VERSION [DB]", "set NAME=VALUE", "unset NAME", "many-sets" and "rollback-to REVISION".
func (c *cluster) playWithVariables(script string) {
	db := "pg"
	for step := range strings.SplitSeq(script, "; ") {
		words := strings.Fields(step)
		switch words[0] {
		case "release":
			if len(words) > 2 {
				db = words[2]
			}
			c.deploy(c.releaseOf(words[1], db), project.Succeeded)
		case "set":
			name, value, _ := strings.Cut(words[1], "=")
			c.changeVariables(settingOf(name, value))
		case "unset":
			c.changeVariables(project.VariableChange{Unset: words[1:]})
		case "many-sets": // more than the history keeps
			for i := range ledger.KeptRevisions + 2 {
				c.changeVariables(settingOf("KEY", fmt.Sprint(i)))
			}
		case "rollback-to":
			var request project.Rollback
			c.must(fmt.Sscan(words[1], &request.To))
			c.await(ask[project.Deploy](c, post+"rollback", "shop", request), project.Succeeded)
		default:
			c.play(step)
		}
	}
}

func TestARollbackSkipsAbandonedVersions(t *testing.T) {
	const three = "release a; release b; release c; "
	for _, test := range []struct {
		name   string
		script string
		want   string // web's image and environment, and db's image
	}{
		{"no variable", three + "service-rollback; rollback", "a [KEY=old TAG=] pg"},
		{"set before", three + "set KEY=new; service-rollback; rollback", "a [KEY=new TAG=] pg"},
		{"set after", three + "service-rollback; set KEY=new; rollback", "a [KEY=new TAG=] pg"},
		{"set before and after", three + "set KEY=1; service-rollback; set KEY=2; rollback", "a [KEY=2 TAG=] pg"},
		{"several", three + "set A=1; set KEY=1; service-rollback; set B=1; set KEY=2; rollback", "a [A=1 B=1 KEY=2 TAG=] pg"},
		{"unset", three + "set A=1; service-rollback; unset A; rollback", "a [KEY=old TAG=] pg"},
		{"unset from the folder", three + "service-rollback; unset KEY; rollback", "a [KEY= TAG=] pg"},
		{"rotations", three + "rotate; service-rollback; set KEY=new; rotate; rollback", "a [KEY=new TAG=] pg"},
		{"Docker's rollback", three + "docker-rollback; set KEY=new; rollback", "a [KEY=new TAG=] pg"},
		{"an update by hand", "release a; release b; update c; service-rollback; set KEY=new; rollback", "a [KEY=new TAG=] pg"},
		{"two rollbacks of the service", three + "release d; service-rollback; set A=1; service-rollback; set KEY=new; rollback", "a [A=1 KEY=new TAG=] pg"},
		{"the service after the stack", three + "release d; rollback; set A=1; service-rollback; set KEY=new; rollback", "a [A=1 KEY=new TAG=] pg"},
		{"two rollbacks of the stack", three + "release d; service-rollback; set A=1; rollback; set KEY=new; rollback", "a [A=1 KEY=new TAG=] pg"},
		{"nothing is left", "release a; release b; service-rollback; set KEY=new; no-rollback", "a [KEY=new TAG=] pg"},
		{"the history is trimmed", three + "set A=1; service-rollback; many-sets; no-rollback", "b [A=1 KEY=21 TAG=] pg"},

		{"versions differ only in a variable", "release a:1; release a:2; release a:3; service-rollback; set KEY=new; rollback", "a [KEY=new TAG=1] pg"},
		{"that variable is set", "release a:1; release a:2 pg2; release a:3; service-rollback; set TAG=4; rollback", "a [KEY=old TAG=4] pg"},
		{"deployed again", three + "service-rollback; set KEY=new; release c; release d; rollback", "c [KEY=new TAG=] pg"},
		{"named by its number", three + "service-rollback; set KEY=new; rollback-to 3", "c [KEY=new TAG=] pg"},

		{"a typo is undone", "release a; release a pg2; set KEY=typo; service-rollback", "a [KEY=old TAG=] pg2"},
		{"a corrected typo abandons nothing", "release a; release a pg2; set KEY=typo; service-rollback; set KEY=new; rollback", "a [KEY=new TAG=] pg"},
		{"nor with Docker's rollback", "release a; release b; release b pg2; set KEY=typo; docker-rollback; set KEY=new; rollback", "b [KEY=new TAG=] pg"},
		{"a typo does not return", "release a; set KEY=typo; service-rollback; set A=1; no-rollback", "a [A=1 KEY=old TAG=] pg"},
		{
			"left without a variable that was undone with a later version",
			"release a; release b; update c &; set KEY=new; docker-rollback; release d; set A=1; rollback; service-rollback; no-rollback",
			"a [A=1 KEY=new TAG=] pg",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithVariables(test.script)

				web := c.service("web").Spec.TaskTemplate.ContainerSpec
				db := c.service("db").Spec.TaskTemplate.ContainerSpec
				if got := fmt.Sprintf("%s %v %s", web.Image, web.Env, db.Image); got != test.want {
					c.Errorf("got %s, want %s", got, test.want)
				}
			})
		})
	}
}

func TestANewAllowlistRevivesNoAbandonedVersion(t *testing.T) {
	// The rollback from an allowlist changes nothing, and has to be repeated.
	for _, test := range []struct{ name, script, want string }{
		{"left by the service", "allow 10.0.0.0/8; service-rollback; service-rollback; allow 10.1.0.0/16; rollback; rollback", "a"},
		{"left by the stack", "allow 10.0.0.0/8; d; rollback; rollback; allow 10.1.0.0/16; rollback; rollback", "a"},
		{"left after an automatic rollback", "update hang; allow 10.0.0.0/8; update sick; service-rollback; service-rollback; set; rollback", "b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for step := range strings.SplitSeq("a; b; c; "+test.script, "; ") {
					switch verb, network, _ := strings.Cut(step, " "); verb {
					case "a", "b", "c", "d":
						file := c.site(step)
						onFailure("rollback")(&file.Services[2])
						c.deploy(file, project.Succeeded)
					case "allow":
						c.labelWeb("skein.routes.0.allow", network)
					case "set":
						c.changeVariables(settingOf("FLAG", "on"))
					default:
						c.play(step)
					}
				}
				c.wantImageOf("web", test.want)
			})
		})
	}
}
