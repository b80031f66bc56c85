package stack

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
)

func TestSamplesOfBinds(t *testing.T) {
	for _, c := range []struct {
		name, volumes, more, want string
	}{
		{name: "a built folder", volumes: "./dist:/www", want: "./dist [new old] lacks :ro"},
		{name: "tracked beside untracked files", volumes: "./src:/app", want: "./src [code] lacks :ro"},
		{name: "an absolute path into the project", volumes: "'${HERE}/dist:/www'", want: "./dist [new old]"},
		{name: "a file", volumes: "./app.db:/app.db", want: "./app.db [] lacks :ro"},
		{name: "left to the node", volumes: "./dist:/www", more: "x-skein: {binds: {./dist: node}}"},
		{name: "missing", volumes: "./gone:/www"},
		{name: "clutter and a placeholder", volumes: "./clutter:/www"},
		{name: "files beside a tracked placeholder", volumes: "./uploads:/www"},
		{name: "built beside a tracked placeholder", volumes: "./build:/www", want: "./build [page] lacks :ro"},
		{name: "built beside tracked files", volumes: "./public:/www", want: "./public [index] built in build: [build/app.js] lacks :ro"},
		{name: "built below a volume", volumes: "./public:/www, /www/build", want: "./public [index] lacks :ro"},
		{name: "built, and left to the node", volumes: "./build:/www", more: "x-skein: {binds: {./build: node}}"},
		{name: "source code in a folder named build", volumes: "./tools:/tools", want: "./tools [build/run] lacks :ro"},
		{name: "all its files have binds", volumes: "./conf:/conf, './conf/a:/conf/a:ro'"},
		{name: "a path of the machine", volumes: "/etc/passwd:/etc/passwd"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{
				"dist/old": "1", "dist/between": "1", "dist/new": "1", "src/code": "1", "src/node_modules/a": "1", "app.db": "\x00", "conf/a": "1",
				"clutter/.DS_Store": "1", "clutter/.gitkeep": "", "uploads/.gitkeep": "", "uploads/photo": "1",
				"build/.gitkeep": "", "build/page": "1", "public/index": "1", "public/build/app.js": "1", "public/dist/.gitkeep": "",
				"tools/build/run": "1", "tools/build/run.pyc": "1", "src/node_modules/b/dist/b.js": "1",
			})
			for i, name := range []string{"dist/old", "dist/between"} {
				if err := os.Chtimes(name, time.Time{}, time.Unix(1e9+int64(i), 0)); err != nil {
					t.Fatal(err)
				}
			}
			track("src/code", "uploads/.gitkeep", "build/.gitkeep", "public/index", "tools/build/run")
			volumes := strings.ReplaceAll(c.volumes, "${HERE}", must(os.Getwd()))

			s := readText(t, "services: {web: {image: a, volumes: [%s]}}\n%s", volumes, c.more)
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			var got string
			for _, local := range s.sampleBinds(binds) {
				var names []string
				for _, sample := range local.Samples {
					names = append(names, sample.Name)
				}
				got += fmt.Sprint(local.Path, " ", names)
				if len(local.Built) > 0 {
					got += fmt.Sprintf(" built in %s: [%s]", local.BuiltFolder, local.Built[0].Name)
				}
				if local.LacksReadOnly {
					got += " lacks :ro"
				}
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTheRefusalOfABindArrivesAsTheLeaderWroteIt(t *testing.T) {
	tests := []struct {
		name, text string
		code       project.RiskCode
	}{
		{name: "a cause and a fix", text: "./dist is not uploaded. Add :ro", code: project.RiskMissingFiles},
		{name: "one sentence", text: "./dist is not uploaded", code: project.RiskMissingFiles},
		{name: "a leader of 0.16.0 sends no code", text: "./dist is not uploaded. Add :ro"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"compose.yaml": "services: {web: {build: {dockerfile_inline: FROM os}, volumes: [./dist:/www]}}", "dist/page": "a"})
			refusal := project.PlanNotice{Severity: project.Warns, Text: test.text, Refuses: true, Allow: "./dist", Code: test.code}

			var deploy gitDeploy
			deploy.PlanBeforeBuilds = func(project.Project, project.Review) (project.Plan, error) {
				return project.Plan{Notices: []project.PlanNotice{{Severity: project.Warns, Text: "only a warning"}, refusal}}, nil
			}
			var got []project.PlanNotice
			deploy.RefuseRisks = func(refusals []project.PlanNotice, _ bool) error {
				got = refusals
				return nil
			}

			if _, err := deploy.prepare(t); err != nil || !slices.Equal(got, []project.PlanNotice{refusal}) {
				t.Errorf("got %+v and the error %v, want %+v", got, err, refusal)
			}
		})
	}
}
