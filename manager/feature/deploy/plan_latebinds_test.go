package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/deploy/ledger"
	"skein/runtime/packed"
)

// deployReviewed deploys as a client does that sends samples, and allows ./dist.
func (c *cluster) deployReviewed(p project.Project) {
	c.Helper()
	review := reviewOfPresent(p)
	review.Allow = []string{"./dist"}
	c.await(ask[project.Deploy](c, post+"apply", "shop?"+review.Query(), p), project.Succeeded)
}

// reviewOfPresent has no samples for a missing folder.
func reviewOfPresent(p project.Project) project.Review {
	if len(p.Binds) > 0 && p.Binds[0].Empty {
		return project.Review{}
	}
	return reviewOf(p)
}

func distAt(bind string, b project.Bind) project.Project {
	b.Path, b.Source, b.Relative = "./dist", "/p/dist", true
	return bound(app("web", "v1", on("n0"), binds("/p/dist:"+bind)), b)
}

func packedDist(content string) project.Project {
	layer := packed.Layer{Digest: "sha256:" + strings.Repeat(content, 64), Size: 1 << 20}
	return distAt("/www:ro", project.Bind{Packed: &project.Packed{Layer: layer}})
}

func TestWhenABindIsUploaded(t *testing.T) {
	missing := distAt("/www", project.Bind{Why: "it does not exist here", Data: true, Empty: true})
	missingReadOnly := distAt("/www:ro", project.Bind{Why: "it does not exist here", Empty: true})
	built := distAt("/www", project.Bind{Why: "it may be data"})
	readOnly := distAt("/www:ro", found("/p/dist", "index.html", "1"))
	seeded := distAt("/www", project.Bind{Seeds: readOnly.Binds[0].Files})
	huge := distAt("/www:ro", project.Bind{Why: "it has more than 2 GiB"})
	unreviewed := shop(missingReadOnly.Services...)
	withWriter := func(p project.Project) project.Project {
		p.Services = append(slices.Clone(p.Services), app("builder", "v1", on("n0"), binds("/p:/all")))
		return p
	}
	type history = []project.Project
	const filesOrNode = `{./dist: files}}". To `

	for _, test := range []struct {
		name               string
		before             history
		next               project.Project
		disk               string // see nodeDisks
		reported, uploaded bool
		refusal            string
	}{
		{name: "built after a deploy", before: history{missing}, next: built, refusal: "If tasks only read it, add :ro"},
		{name: "built, the folder is reported empty", before: history{missing}, next: built, reported: true, refusal: "add :ro"},
		{name: "built after two deploys", before: history{missing, missing}, next: built, refusal: "add :ro"},
		{name: "tasks have written there", before: history{missing}, next: built, disk: "other"},
		{name: "allowed once", before: history{missing, built}, next: built},
		{name: "allowed, and then deployed without files", before: history{built, missing}, next: built},

		{name: "read-only, built after a deploy", before: history{missingReadOnly}, next: readOnly, uploaded: true},
		{name: "read-only, filled on the node", before: history{missingReadOnly}, next: readOnly, disk: "other", uploaded: true, refusal: filesOrNode},
		{name: "read-only, deployed by an earlier release", before: history{unreviewed}, next: readOnly},

		{name: "gains :ro", before: history{built}, next: readOnly, uploaded: true},
		{name: "gains :ro, the folder is reported empty", before: history{built}, next: readOnly, reported: true, uploaded: true},
		{name: "gains :ro before the build", before: history{built, missingReadOnly}, next: readOnly, uploaded: true},
		{name: "gains :ro, the node does not answer", before: history{built}, next: readOnly, disk: "broken", uploaded: true, refusal: "its disk fails"},
		{name: "gains :ro over unreported data", before: history{built}, next: readOnly, disk: "other", uploaded: true, refusal: filesOrNode},
		{name: "gains :ro over data", before: history{built}, next: readOnly, disk: "other", reported: true, refusal: filesOrNode},
		{name: "gains :ro over seeds", before: history{seeded}, next: readOnly, disk: "other", refusal: filesOrNode},
		{name: "gains :ro on the server", before: history{built}, next: readOnly, disk: "same", reported: true},
		{name: "gains :ro beside a writer", before: history{withWriter(built)}, next: withWriter(readOnly), disk: "other"},

		{name: "packed and new", next: packedDist("a"), uploaded: true},
		{name: "packed and edited", before: history{packedDist("a")}, next: packedDist("b"), uploaded: true},
		{name: "packed and taken", before: history{unreviewed}, next: packedDist("a")},
		{name: "packed, having outgrown secrets", before: history{readOnly}, next: packedDist("a"), uploaded: true},
		{name: "packed, having gained :ro", before: history{built}, next: packedDist("a"), uploaded: true},
		{name: "past the limit of packing", next: huge, refusal: "would not see its files"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, p := range test.before {
					c.deployReviewed(p)
				}
				if test.reported {
					c.reportFrom("n0", &volumepb.Found{
						Name: "/p/dist", Kind: string(volume.Bind), Id: "a", Generation: 1,
						Empty: test.disk == "", Tasks: []string{c.newestTask("web").ID},
					})
				}

				plan := c.planWithDisks(nodeDisks{"n0 /p/dist": test.disk}, test.next, reviewOfPresent(test.next), api.Author{})
				refusals := refusalsIn(plan)
				if (refusals == "") != (test.refusal == "") || !strings.Contains(refusals, test.refusal) {
					t.Errorf("refusals: %q, want %q", refusals, test.refusal)
				}

				isUpload := func(ch project.Change) bool { return ch.Kind == project.KindFile && ch.Action != project.Remove }
				if slices.ContainsFunc(plan.Changes, isUpload) != test.uploaded {
					t.Errorf("want an upload: %v, got %s", test.uploaded, ledger.Encode(plan.Changes))
				}
				if slices.ContainsFunc(plan.Warnings, func(text string) bool { return strings.HasPrefix(text, "./dist: not uploaded") }) {
					t.Errorf("warnings: %q", plan.Warnings)
				}
			})
		})
	}
}

func TestOnlyTheDeployThatAddsABindNamesUntrackedFiles(t *testing.T) {
	inCluster(t, func(c *cluster) {
		first := tracked("/p/conf", "1")
		first.Binds[0].Untracked = []string{".env"}
		c.deploy(first, project.Succeeded, "./conf/.env:/conf/.env:ro")

		second := tracked("/p/conf", "2")
		second.Binds[0].Untracked = []string{".env", "photo"}
		if plan := c.plan(second); strings.Contains(strings.Join(plan.Warnings, "\n"), "does not track") {
			t.Errorf("warnings: %q", plan.Warnings)
		}
	})
}
