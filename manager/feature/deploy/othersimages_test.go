package deploy

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// webAndWorker returns files of a project that build the image of web, if builds is set. Without an image there is no worker.
func webAndWorker(stack, projectName, web, worker string, builds bool) project.Project {
	p := project.Project{Source: &project.Source{Inputs: project.Inputs{Project: projectName}}}
	for key, image := range map[string]string{"web": web, "worker": worker} {
		if image != "" {
			s := app(key, image)
			s.Spec.Name = stack + "_" + key
			s.Spec.Labels = map[string]string{api.StackLabel: stack}
			p.Services = append(p.Services, s)
		}
	}
	if builds {
		p.Source.Built = []string{stack + "_web"}
	}
	return p
}

func (c *cluster) deployAs(stack string, p project.Project) {
	c.Helper()
	c.await(ask[project.Deploy](c, post+"apply", stack, p), project.Succeeded)
}

func TestOthersImages(t *testing.T) {
	tests := []struct {
		name, othersProject, ownImage string
		otherBuilds, isDeployer       bool
		want                          []string
	}{
		{name: "another stack builds it", otherBuilds: true, ownImage: "own", want: []string{"acme/web"}},
		{name: "the same project runs it", othersProject: "repo", ownImage: "own", want: []string{"acme/web"}},
		{name: "another project only runs it", othersProject: "blog", ownImage: "acme/web:2"},
		{name: "a deployer learns of its own names", otherBuilds: true, isDeployer: true, ownImage: "acme/web:2", want: []string{"acme/web"}},
		{name: "a deployer learns of no others", otherBuilds: true, isDeployer: true, ownImage: "own"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				own := webAndWorker("shop", "repo", test.ownImage, "", true)
				c.deployAs("shop", own)
				c.deployAs("prod", webAndWorker("prod", test.othersProject, "acme/web:1", "", test.otherBuilds))
				user := &api.User{Roles: []string{api.UserAdmin}}
				if test.isDeployer {
					user.Roles = []string{"deploy:shop"}
				}

				var got project.OthersImages
				c.store.View(func(tx store.ReadTx) { got = othersImages(tx, "shop", *own.Source, user) })

				if !slices.Equal(got.Repositories, test.want) || got.Partial != test.isDeployer {
					t.Errorf("got %+v, want %v", got, test.want)
				}
			})
		})
	}
}

func TestAServiceMustNotBorrowTheBuildOfAnotherCopy(t *testing.T) {
	const borrowed = "prod-web:latest"
	tests := []struct {
		name, othersProject, othersWorker, worker string
		wasDeployed                               bool
		want                                      string
	}{
		{name: "the same project", othersProject: "repo", worker: borrowed, want: "prod-web"},
		{name: "another checkout", othersProject: "work", othersWorker: borrowed, worker: borrowed, want: "prod-web"},
		{name: "another app", othersProject: "blog", worker: borrowed},
		{name: "one version", othersProject: "repo", worker: "prod-web:1"},
		{name: "its own build", othersProject: "repo", worker: "shop-web:latest"},
		{name: "no change", othersProject: "repo", worker: borrowed, wasDeployed: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				own := webAndWorker("shop", "repo", "shop-web:latest", test.worker, true)
				if test.wasDeployed {
					c.deployAs("shop", own)
				}
				c.deployAs("prod", webAndWorker("prod", test.othersProject, borrowed, test.othersWorker, true))
				own.Services = append(own.Services, shop(app("extra", "v1")).Services...)

				if got := atStake(c.plan(own)); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}
