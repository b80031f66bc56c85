package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// reading returns a project of one service. Without a name, it is one of a client that records no inputs.
func reading(stack, image, projectName string, envFiles ...string) project.Project {
	web := app("web", image)
	web.Spec.Name = stack + "_web"
	web.Spec.Labels = map[string]string{api.StackLabel: stack}

	p := shop(web)
	p.Source = &project.Source{Inputs: project.Inputs{Project: projectName, EnvFiles: envFiles, ReadEnvFiles: envFiles, EnvFilesDigest: stack}}
	return p
}

func TestTheEnvFileOfAnotherStack(t *testing.T) {
	byDefault := project.NewEnvFile{Path: ".env"}
	typed := project.NewEnvFile{Path: ".env", IsTyped: true}
	tests := []struct {
		name         string
		otherProject string
		before       *project.Project
		file         project.NewEnvFile
		digest       string
		want         string
	}{
		{name: "a new stack, by default", otherProject: "shop", file: byDefault, want: ".env"},
		{name: "a new stack, by env_file", otherProject: "shop", file: project.NewEnvFile{Path: ".env", IsOfService: true}, want: ".env"},
		{name: "a new stack types it", otherProject: "shop", file: typed},
		{name: "a new stack types the other's --env-file", otherProject: "shop", file: byDefault, digest: "live"},
		{name: "a new stack types another --env-file", otherProject: "shop", file: byDefault, digest: "other", want: ".env"},
		{name: "a file of its own", otherProject: "shop", file: project.NewEnvFile{Path: "own.env"}},
		{name: "another project", otherProject: "blog", file: byDefault},
		{name: "an existing stack types it", otherProject: "shop", before: new(reading("shop", "v1", "shop", "own.env")), file: typed, want: ".env"},
		{name: "it has read it before", otherProject: "shop", before: new(reading("shop", "v1", "shop", ".env")), file: byDefault},
		{name: "an upgraded stack", otherProject: "shop", before: new(reading("shop", "v1", "")), file: byDefault},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.await(ask[project.Deploy](c, post+"apply", "live", reading("live", "v1", test.otherProject, ".env")), project.Succeeded)
				if test.before != nil {
					c.deploy(*test.before, project.Succeeded)
				}

				newly := project.NewEnvFiles{Project: "shop", EnvFilesDigest: test.digest, Files: []project.NewEnvFile{test.file}}
				plan := c.planReviewed(reading("shop", "v1", "shop", test.file.Path), project.Review{NewEnvFiles: newly})
				if got := atStake(plan); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}

				early := ask[project.Refusals](c, post+"check", "shop", project.Check{NewEnvFiles: newly}).Risks
				if (len(early) > 0) != (test.want != "") {
					t.Errorf("the check finds %v, want %q", early, test.want)
				}
				if len(early) > 0 && strings.Contains(early[0].Cause, "live") {
					t.Errorf("the refusal names a stack that its user may not read: %s", early[0].Cause)
				}
			})
		})
	}
}

func TestTheComposeFileOfAnotherStack(t *testing.T) {
	deployedWith := func(stack, projectName string, typed ...string) *project.Project {
		p := reading(stack, "v1", projectName)
		p.Source.Files = []project.SourceFile{{Name: "compose.yaml"}}
		p.Source.Inputs.Files = typed
		return &p
	}
	tests := []struct {
		name         string
		otherProject string
		before       *project.Project
		file         string
		want         string
	}{
		{name: "the other's override", otherProject: "shop", before: deployedWith("shop", "shop"), file: "staging.yaml", want: "staging.yaml"},
		{name: "the file that it has read by default", otherProject: "shop", before: deployedWith("shop", "shop"), file: "compose.yaml"},
		{name: "it remembers the file too", otherProject: "shop", before: deployedWith("shop", "shop", "compose.yaml", "staging.yaml"), file: "staging.yaml"},
		{name: "a file of its own", otherProject: "shop", before: deployedWith("shop", "shop"), file: "own.yaml"},
		{name: "another project", otherProject: "blog", before: deployedWith("shop", "shop"), file: "staging.yaml"},
		{name: "a new stack", otherProject: "shop", file: "staging.yaml"},
		{name: "an upgraded stack", otherProject: "shop", before: deployedWith("shop", ""), file: "staging.yaml"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				staging := deployedWith("staging", test.otherProject, "compose.yaml", "staging.yaml")
				c.await(ask[project.Deploy](c, post+"apply", "staging", staging), project.Succeeded)
				if test.before != nil {
					c.deploy(*test.before, project.Succeeded)
				}

				newly := project.NewEnvFiles{Project: "shop", ComposeFiles: []string{test.file}}
				plan := c.planReviewed(*deployedWith("shop", "shop", test.file), project.Review{NewEnvFiles: newly})
				if got := atStake(plan); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}

				early := ask[project.Refusals](c, post+"check", "shop", project.Check{NewEnvFiles: newly}).Risks
				if (len(early) > 0) != (test.want != "") {
					t.Errorf("the check finds %v, want %q", early, test.want)
				}
			})
		})
	}
}

func TestAStackRemembersTheFilesOfTheVersionThatRuns(t *testing.T) {
	tests := []struct {
		name       string
		first      project.Project
		second     project.Project
		rolledBack bool // by hand; otherwise the second deploy fails
		want       string
	}{
		{name: "a failed deploy", first: reading("shop", "v1", "shop", "a.env"), second: reading("shop", "crash", "shop", "b.env"), want: "a.env"},
		{name: "a rollback", first: reading("shop", "v1", "shop", "a.env"), second: reading("shop", "v2", "shop", "b.env"), rolledBack: true, want: "a.env"},
		{name: "a rollback to before the upgrade", first: reading("shop", "v1", ""), second: reading("shop", "v2", "shop", "b.env"), rolledBack: true, want: "b.env"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(test.first, project.Succeeded)
				if test.rolledBack {
					c.deploy(test.second, project.Succeeded)
					c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
				} else {
					c.deploy(test.second, project.RolledBack)
				}

				c.store.View(func(tx store.ReadTx) {
					inputs := appvars.SourceAt(tx, "shop", appvars.AfterAllRevisions).Inputs
					if got := strings.Join(inputs.EnvFiles, " "); got != test.want {
						t.Errorf("the stack remembers %q, want %q", got, test.want)
					}
				})
			})
		})
	}
}
