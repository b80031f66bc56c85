package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
)

func TestTheOutputOfABuildInAWritableBind(t *testing.T) {
	besidePlaceholder := distAt("/www", project.Bind{Why: "git tracks no files in it", Data: true})
	besideTracked := distAt("/www", project.Bind{Seeds: found("/p/dist", "index.php", "1").Files})
	withBuild := reviewOf(besideTracked)
	withBuild.LocalFiles[0].BuiltFolder = "build"
	withBuild.LocalFiles[0].Built = []project.FileSample{{Name: "build/app.js"}}

	tests := []struct {
		name       string
		project    project.Project
		review     project.Review
		isDeployed bool
		disk       string // see nodeDisks
		refusal    string
	}{
		{name: "beside a placeholder", project: besidePlaceholder, review: reviewOf(besidePlaceholder), refusal: "add :ro"},
		{name: "beside a placeholder, on the server", project: besidePlaceholder, review: reviewOf(besidePlaceholder), disk: "same"},
		{name: "beside a placeholder, allowed once", project: besidePlaceholder, review: reviewOf(besidePlaceholder), isDeployed: true},
		{name: "data, of which a client sends no samples", project: besidePlaceholder},
		{name: "beside tracked files", project: besideTracked, review: withBuild, refusal: "{./dist/build: files}"},
		{name: "beside tracked files, on the server", project: besideTracked, review: withBuild, disk: "same"},
		{name: "beside tracked files, deployed before", project: besideTracked, review: withBuild, isDeployed: true},
		{name: "only tracked files", project: besideTracked, review: reviewOf(besideTracked)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.isDeployed {
					c.deployReviewed(test.project)
				}

				refusals := refusalsIn(c.planWithDisks(nodeDisks{"n0 /p/dist": test.disk}, test.project, test.review, api.Author{}))
				if (refusals == "") != (test.refusal == "") || !strings.Contains(refusals, test.refusal) {
					t.Errorf("refusals: %q, want %q", refusals, test.refusal)
				}
			})
		})
	}
}
