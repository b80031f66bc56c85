package stack

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	builder "skein/runtime/build/client"
)

func TestWhichFoldersABuildLeavesOut(t *testing.T) {
	const file = `services:
  web: {build: {context: ., dockerfile_inline: "FROM os\nCOPY %s /app"}}
  db: {image: %s, volumes: ["./mysql:%s"]}`

	tests := []struct {
		name, image, target, copies, script string
		isLeftOut                           bool
	}{
		{name: "a live database", isLeftOut: true},
		{name: "with a placeholder in Git", script: "touch mysql/.gitkeep; git add mysql/.gitkeep", isLeftOut: true},
		{name: "it has never run here", script: "mv mysql/ibdata1 mysql/.gitkeep"},
		{name: "no known database", image: "app"},
		{name: "not its data directory", target: "/docker-entrypoint-initdb.d"},
		{name: "Git tracks a file there", script: "git add mysql"},
		{name: ".dockerignore drops it already", script: "echo mysql >.dockerignore"},
		{name: ".dockerignore keeps it", script: "echo '!mysql' >.dockerignore"},
		{name: "the Dockerfile names a file in it", copies: "mysql/ibdata1"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			compose := fmt.Sprintf(file, cmp.Or(test.copies, "."), cmp.Or(test.image, "mysql"), cmp.Or(test.target, "/var/lib/mysql"))
			writeTree(t, map[string]string{"a.yml": compose, "mysql/ibdata1": "rows"})
			runScript(t, "git init -q; "+test.script)

			var options builder.Options
			said := &terminal{}
			d := &Deployment{cluster: testCluster(), Options: Options{Name: "shop", Build: BuildAll, ComposeFirst: true}, cli: said, built: map[string]string{}}
			d.Builder = func(o builder.Options, _ string) error {
				options = o
				return nil
			}
			if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}}))); err != nil {
				t.Fatal(err)
			}

			isLeftOut := options.SkipDir(filepath.Join(options.Context, "mysql"))
			isNoted := strings.Contains(said.String(), "builds leave out ./mysql")
			if isLeftOut != test.isLeftOut || isNoted != test.isLeftOut {
				t.Errorf("left out: %v, want %v; it says %q", isLeftOut, test.isLeftOut, said.String())
			}
			if options.SkipDir(filepath.Join(options.Context, "vendor", "mysql")) {
				t.Error("another folder of that name is left out")
			}
		})
	}
}
