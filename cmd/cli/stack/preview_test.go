package stack

import (
	"fmt"
	"testing"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/preview"
	"skein/manager/api/project"
)

func TestMaskingHooksOutsidePreviews(t *testing.T) {
	const released, refused, leftOut, runs = "profiles: [preview], x-skein: {hook: before}", "only in previews", "!new_mask", "new_mask"
	for _, c := range []struct {
		keys string
		in   Input
		want string
	}{
		{released, Input{}, leftOut},
		{released, Input{Profiles: []string{"preview"}}, refused},
		{released, Input{Env: []string{"COMPOSE_PROFILES=a,preview"}}, refused},
		{released, Input{Profiles: []string{"*"}}, leftOut},
		{"profiles: [preview], deploy: {labels: {skein.hook: after}}", Input{Env: []string{"COMPOSE_PROFILES=*"}}, leftOut},
		{"x-skein: {hook: mask}", Input{}, leftOut},
		{"profiles: [preview, staging], x-skein: {hook: before}", Input{Profiles: []string{"*"}}, leftOut},
		{"profiles: [preview, staging], x-skein: {hook: before}", Input{Profiles: []string{"staging"}}, runs},
		{"profiles: [preview]", Input{Profiles: []string{"preview"}}, runs},
	} {
		inDir(t, "a.yml", "services: {web: {image: web}, mask: {image: web, "+c.keys+"}}")
		cluster := testCluster()
		got := outcome(t, cluster, "new", c.in)
		contains(t, got, c.want)
		if c.want != refused {
			contains(t, got, "new_web")
		}
	}
}

func TestMoveHosts(t *testing.T) {
	v := &previewer{hosts: map[string]string{"shop.test": "own", "localhost": "own"}}
	for text, want := range map[string]string{
		"https://shop.test/x,shop.test:443": "https://own/x,own:443",
		"https://ann:pw@shop.test":          "https://ann:pw@own",
		`"https:\/\/shop.test"`:             `"https:\/\/own"`,
		"See shop.test.":                    "See own.",
	} {
		if got := v.moveHosts(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	const kept = "ann@shop.test db.shop.test shop.test.example /var/www/shop.test localhost"
	if got := v.moveHosts(kept); got != kept {
		t.Errorf("got %s", got)
	}
}

func TestPreviewReplacesOrNamesProductionsHosts(t *testing.T) {
	inDir(t, "url", "https://shop.test", "a.yml", `
services:
  web:
    build: {dockerfile_inline: FROM os, args: {API: "https://shop.test/api"}}
    routes: ["shop.test:80"]
    entrypoint: [serve, --origin=shop.test]
    command: [https://shop.test]
    healthcheck: {test: "curl -H 'Host: shop.test' localhost"}
configs: {url: {file: url}}
secrets: {url: {file: url}}
`)
	source := must(Open(Input{Files: []string{"a.yml"}}))
	source.preview = &previewer{Preview: preview.Preview{Stack: "shop--pr", Of: "shop", Name: "pr", Domain: "pv.test"}, builds: true}
	s := must(source.ReadCompose(t.Context(), "shop--pr"))
	files := []project.File{{Name: "site", Content: []byte("server_name shop.test;")}, {Name: "binary", Content: []byte("\x00shop.test")}}
	s.binds = []project.Bind{{Path: "./conf", Files: files}}
	source.preview.replaceBinds(s)

	c := s.Services["web"].TaskTemplate.ContainerSpec
	for _, replaced := range []any{c.Command, c.Args, c.Healthcheck.Test, s.builds["web"].Args, s.Configs["url"].Data, files[0].Content} {
		contains(t, fmt.Sprintf("%s", replaced), "shop-test--pr.pv.test", "!shop.test")
	}
	contains(t, string(files[1].Content)+string(s.Secrets["url"].Data), "!pv.test")
	contains(t, stackfile.Format(s.warnings), "secrets.url", "conf/binary", "!conf/site")
}

func TestPreviewNeverKeepsProductionsHost(t *testing.T) {
	tests := []struct {
		name, route string
		want        []string
	}{
		{name: "an unknown option", route: "{host: shop.test, future: 1}", want: []string{".pv.test", "skein.routes.0.future:1", "!a.yml"}},
		{name: "an unknown value", route: "{host: shop.test, protocol: h9}", want: []string{"a.yml:1: services.web.routes.0.protocol", "upgrade this client"}},
		{name: "a misspelled host", route: "{hots: shop.test}", want: []string{"routes.0.hots: unknown option"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", "services: {web: {image: web, routes: ["+test.route+"]}}")
			source := must(Open(Input{Files: []string{"a.yml"}}))
			source.preview = &previewer{Preview: preview.Preview{Stack: "shop--pr", Of: "shop", Name: "pr", Domain: "pv.test"}}
			s := must(source.ReadCompose(t.Context(), "shop--pr"))

			got := fmt.Sprint(s.Refused, s.Services["web"].Labels)
			contains(t, got, test.want...)
			contains(t, got, "!shop.test")
		})
	}
}
