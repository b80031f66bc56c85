package stack

import (
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestAdviceToAddReadOnly(t *testing.T) {
	const routed = "routes: [a.test]"
	anonymous := volume.Planned{Name: volume.UnnamedName("shop_web", 1, "/data"), Kind: volume.Unnamed, Effect: volume.CreatedEmpty}

	for _, tt := range []struct {
		name, keys, otherMount string
		volumes                []volume.Planned
		advises                bool
	}{
		{name: "a routed service", keys: routed, advises: true},
		{name: "routes under x-skein", keys: "x-skein: {routes: [a.test]}", advises: true},
		{name: "another read-only mount", keys: routed, otherMount: "'/srv:/srv:ro'", advises: true},
		{name: "another writable mount", keys: routed, otherMount: "'/srv:/srv'"},
		{name: "no route"},
		{name: "a route by label", keys: "deploy: {labels: {skein.routes: a.test}}"},
		{name: "the file names the order", keys: routed + ", deploy: {update_config: {order: stop-first}}"},
		{name: "a global service", keys: routed + ", deploy: {mode: global}"},
		{name: "the image has a volume", keys: routed, volumes: []volume.Planned{anonymous}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			read := func(bind string) *Stack {
				inDir(t, "a.yml", "services: {web: {image: web, volumes: ['"+bind+"', "+tt.otherMount+"], "+tt.keys+"}}", "a.conf", "text")
				return must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))
			}
			d := Deployment{stack: read("./a.conf:/a.conf")}
			d.stack.binds = d.stack.readBinds()
			before := asJSON(d.stack.Services)

			notices := d.OrderAdvice(project.Plan{CouldStartFirst: map[string][]string{"shop_web": {"./a.conf"}}, Volumes: tt.volumes})
			if (len(notices) > 0) != tt.advises {
				t.Fatalf("got %v", notices)
			}
			if asJSON(d.stack.Services) != before {
				t.Error("the advice has changed the spec")
			}
			if !tt.advises {
				return
			}

			isPlainNote := notices[0] == project.PlanNotice{Severity: project.Informs, Text: notices[0].Text}
			if !isPlainNote || !strings.Contains(notices[0].Text, "./a.conf") {
				t.Errorf("got %+v", notices[0])
			}
			contains(t, asJSON(read("./a.conf:/a.conf:ro").Services), "start-first")
		})
	}
}
