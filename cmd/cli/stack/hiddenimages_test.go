package stack

import (
	"cmp"
	"strings"
	"testing"

	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

func TestHiddenImages(t *testing.T) {
	const (
		pulled    = "web: {image: acme/app}"
		buildable = "web: {image: acme/app, build: {dockerfile_inline: FROM os}}"
		first     = "sha256:111111111111aaaa"
		second    = "sha256:222222222222bbbb"
	)
	tests := []struct {
		name, services, resolve string
		mode                    BuildMode
		isWorkersName           bool
		hidden, allowed         string // digests of the registry: now, and in the record
		wantRisks, wantRecord   string
	}{
		{name: "another image", services: pulled, hidden: first, wantRisks: "acme/app:latest@111111111111", wantRecord: first},
		{name: "--no-build", services: buildable, mode: BuildNone, hidden: first, wantRisks: "acme/app:latest@111111111111", wantRecord: first},
		{
			name: "several", services: "a: {image: acme/a:1}, b: {image: acme/b:1}, c: {image: acme/a:1}", hidden: first,
			wantRisks: "acme/a:1@111111111111 acme/b:1@111111111111",
		},
		{name: "the same image, or none", services: pulled},
		{name: "allowed before", services: pulled, hidden: first, allowed: first, wantRecord: first},
		{name: "a new release", services: pulled, hidden: second, allowed: first, wantRisks: "acme/app:latest@222222222222", wantRecord: second},
		{name: "an outage forgets nothing", services: pulled, allowed: first, wantRecord: first},
		{name: "a name that the files have dropped", services: "web: {image: acme/other}", allowed: first},
		{name: "built now", services: buildable, mode: BuildAll, hidden: first},
		{name: "built for a plan", services: buildable, mode: BuildForPlan, hidden: first},
		{name: "built by a sibling", services: buildable + ", b: {image: 'acme/app:latest'}", mode: BuildAll, hidden: first},
		{name: "no slash", services: "web: {image: app}", hidden: first},
		{name: "a worker's name", services: pulled, isWorkersName: true, hidden: first},
		{name: "pull_policy", services: "web: {image: acme/app, pull_policy: never}", hidden: first},
		{name: "no lookup is wanted", services: pulled, resolve: "never", hidden: first},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", "services: {"+test.services+"}")
			d := &Deployment{cluster: testCluster(), cli: &terminal{}, built: map[string]string{}}
			d.Options = Options{Name: "compose", Quiet: true, ComposeFirst: true, Build: test.mode, ResolveImage: cmp.Or(test.resolve, "always")}
			d.Builder = func(builder.Options, string) error { return nil }
			d.LookUpImage = func(string, string) (found client.DistributionInspectResult, _ error) {
				found.Descriptor.Annotations = map[string]string{project.AnnotationClusterImage: "build"}
				if !test.isWorkersName {
					found.Descriptor.Annotations[project.AnnotationRegistryNotAsked] = "true"
				}
				return found, nil
			}
			d.CompareImage = func(string, string) (found client.DistributionInspectResult, _ error) {
				found.Descriptor.Annotations = map[string]string{imagecheck.AnnotationRegistryDigest: test.hidden}
				return found, nil
			}
			if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}, Reader: readerCompose}))); err != nil {
				t.Fatal(err)
			}
			d.stack.source = &project.Source{}
			app := appRecord{}
			app.deployedFrom.HiddenImages = map[string]string{"acme/app:latest": test.allowed}

			d.judgeHiddenImages(t.Context(), &app)

			var names []string
			for _, risk := range d.stack.risks {
				names = append(names, risk.Name)
			}
			if got := strings.Join(names, " "); got != test.wantRisks {
				t.Errorf("at stake: %q, want %q", got, test.wantRisks)
			}
			if got := d.stack.source.HiddenImages["acme/app:latest"]; got != test.wantRecord {
				t.Errorf("recorded: %q, want %q", got, test.wantRecord)
			}
		})
	}
}
