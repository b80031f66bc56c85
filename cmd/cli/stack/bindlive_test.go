package stack

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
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
		{name: "all its files have binds", volumes: "./conf:/conf, './conf/a:/conf/a:ro'"},
		{name: "a path of the machine", volumes: "/etc/passwd:/etc/passwd"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{
				"dist/old": "1", "dist/between": "1", "dist/new": "1", "src/code": "1", "src/node_modules/a": "1", "app.db": "\x00", "conf/a": "1",
				"clutter/.DS_Store": "1", "clutter/.gitkeep": "", "uploads/.gitkeep": "", "uploads/photo": "1",
			})
			for i, name := range []string{"dist/old", "dist/between"} {
				if err := os.Chtimes(name, time.Time{}, time.Unix(1e9+int64(i), 0)); err != nil {
					t.Fatal(err)
				}
			}
			track("src/code", "uploads/.gitkeep")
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
