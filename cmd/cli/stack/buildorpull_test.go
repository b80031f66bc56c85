package stack

import (
	"cmp"
	"errors"
	"fmt"
	"testing"

	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

func TestBuildOrPull(t *testing.T) {
	const vendor = "web: {image: acme/app, build: .}"
	pulled := []string{"acme/app is pulled instead of built", "!BUILD", "!ERROR"}
	built := []string{"BUILD", "!warning", "!ERROR"}
	refused := func(why string) []string {
		return []string{"ERROR", "find the Dockerfile", "--no-build", why, "!BUILD"}
	}

	for _, c := range []struct {
		name, services         string
		mode                   BuildMode
		flag, buildTakesSecret bool
		preview                *preview.Preview
		annotations            map[string]string
		lookupErr              error
		want                   []string
	}{
		{name: "no Dockerfile", want: pulled},
		{name: "a plan", mode: BuildForPlan, want: pulled},
		{name: "no context", services: "web: {image: acme/app, build: gone}", want: pulled},
		{name: "a secret of the build", services: "web: {image: acme/app, build: {secrets: [key]}}", buildTakesSecret: true, want: pulled},
		{name: "two without a Dockerfile", services: vendor + ", b: {image: acme/app, build: .}", want: pulled},
		{name: "a base", services: vendor + ", b: {build: {dockerfile_inline: FROM acme/app}}", want: []string{"instead of built", "BUILD compose-b", "!BUILD acme"}},
		{name: "--no-build", mode: BuildNone, want: []string{"!BUILD", "!warning", "!ERROR"}},

		{name: "a Dockerfile", services: "web: {image: acme/app, build: {dockerfile: Own}}", want: built},
		{name: "inline", services: "web: {image: acme/app, build: {dockerfile_inline: FROM os}}", want: built},
		{name: "remote", services: "web: {image: acme/app, build: 'https://git.example/a.git'}", want: built},
		{name: "another error", services: "web: {image: acme/app, build: Own}", want: built},

		{name: "no slash", services: "web: {image: app, build: .}", want: refused("no slash")},
		{name: "never", services: "web: {image: acme/app, build: ., pull_policy: never}", want: refused("pull_policy is never")},
		{name: "build", services: "web: {image: acme/app, build: ., pull_policy: build}", want: refused("pull_policy is build")},
		{name: "--build", flag: true, want: append(refused("--build asks"), "leave out --build")},
		{name: "a preview", preview: &preview.Preview{}, want: refused("preview")},
		{name: "a sibling builds it", services: vendor + ", b: {image: 'acme/app:latest', build: {dockerfile: Own}}", want: refused("service b builds")},
		{name: "built in the cluster", annotations: map[string]string{project.AnnotationClusterImage: "build"}, want: refused("its own")},
		{name: "a failed pull", lookupErr: errors.New("access denied"), want: refused("access denied")},
		{
			name:        "only a node's copy",
			annotations: map[string]string{imagecheck.AnnotationCause: string(imagecheck.Unavailable), imagecheck.AnnotationError: "timeout"},
			want:        refused("timeout"),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			inDir(t, "Own", "FROM os", "a.yml", "secrets: {key: {file: Own}}\nservices: {"+cmp.Or(c.services, vendor)+"}")
			said := &terminal{}
			d := &Deployment{cluster: testCluster(), cli: said, built: map[string]string{}}
			d.Options = Options{Name: "compose", Quiet: true, Strict: true, ComposeFirst: !c.flag, Preview: c.preview, Build: cmp.Or(c.mode, BuildAll)}
			d.Record = func() (*project.Record, error) { return &project.Record{}, nil }
			d.LookUpImage = func(string, string) (found client.DistributionInspectResult, _ error) {
				found.Descriptor.Annotations = c.annotations
				return found, c.lookupErr
			}
			d.Builder = func(b builder.Options, _ string) error {
				fmt.Fprintln(said, "BUILD", b.Tags[0])
				return nil
			}

			if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}}))); err != nil {
				fmt.Fprintln(said, "ERROR", err)
			}

			contains(t, said.String(), c.want...)
			if _, isSent := d.stack.Secrets["key"]; isSent == c.buildTakesSecret {
				t.Errorf("the secret goes to the cluster: %v", isSent)
			}
		})
	}
}
