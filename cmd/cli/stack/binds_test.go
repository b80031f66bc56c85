package stack

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// writeTree is inDir for files in folders. A name that ends in .sh is executable.
func writeTree(t *testing.T, files map[string]string) {
	inDir(t)
	for name, text := range files {
		mode := os.FileMode(0o664)
		if strings.HasSuffix(name, ".sh") {
			mode = 0o775
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), mode), os.Chmod(name, mode)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhatTravels(t *testing.T) {
	writeTree(t, map[string]string{
		"nginx.conf": "n", "init/1.sh": "s", "init/sub/empty": "", "pg/base": "\x00", "www/a": "a", "app.db": "\x00", "acme.json": "", "out/a": "a",
		"big": strings.Repeat("x", project.MaxFileBytes+1), "part/conf": "p", "part/b.yml": "services: {b: {image: b, volumes: [./conf:/conf]}}",
	})
	if err := errors.Join(os.Mkdir("empty", 0o755), os.Symlink("a", "www/b"), os.Symlink("../nginx.conf", "out/b")); err != nil {
		t.Fatal(err)
	}
	for i := range project.MaxServiceFiles {
		if err := errors.Join(os.MkdirAll("many", 0o755), os.WriteFile(fmt.Sprint("many/", i), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ volumes, more, want string }{
		{"./nginx.conf:/n:ro", "", "./nginx.conf: [ 644 n]"},
		{"./nginx.conf:/n", "", "./nginx.conf: [ 644 n]"},
		{"{type: bind, source: nginx.conf, target: /n}", "", "./nginx.conf: [ 644 n]"},
		{"./init:/docker-entrypoint-initdb.d/", "", "./init: [1.sh 755 s] [sub/empty 644 ]"},
		{"./init/:/scripts:ro", "", "./init: [1.sh 755 s] [sub/empty 644 ]"},
		{"./www:/www:ro", "", "./www: [a 644 a] [b 644 a]"},
		{"./acme.json:/a:ro", "", "./acme.json: [ 644 ]"},
		{"", "include: [part/b.yml]", "./part/conf: [ 644 p]"},
		{"", "  b: {extends: {file: part/b.yml, service: b}}", "./part/conf: [ 644 p]"},
		{"./www:/www", "x-skein: {binds: {www/: files}}", "./www: [a 644 a] [b 644 a]"},

		{"./data:/data", "", "./data: data: it does not exist"},
		{"./empty:/data", "", "./empty: data: it is empty"},
		{"./nginx.conf:/n:ro", "x-skein: {binds: {./nginx.conf: node}}", "./nginx.conf:;"},
		{"./gone.conf:/n", "", "./gone.conf: it does not exist"},
		{"./gone:/n:ro", "", "./gone: it does not exist"},
		{"./pg:/data", "", "./pg: it is a folder without :ro"},
		{"./pg:/data.d", "", "./pg: it has no :ro"},
		{".:/app", "", ".: it is a folder without :ro"},
		{"./app.db:/app.db", "", "./app.db: it has no :ro"},
		{"./acme.json:/a", "", "./acme.json: it has no :ro"},
		{"./pg:/data:ro", "  b: {image: b, profiles: [x], volumes: [./pg/base:/b]}", "./pg: a service may write to ./pg/base"},
		{"./big:/big:ro", "", "./big: packed;"},
		{"./many:/m:ro", "", "./many: [0 600 ]"},
		{"./many:/m:ro, ./acme.json:/a:ro", "", "./acme.json: [ 644 ];./many: packed;"},
		{"./out:/out:ro", "", "./out: the link"},
		{must(filepath.Abs("nginx.conf")) + ":/n:ro", "", "./nginx.conf: its path is absolute"},
		{"/var/run/docker.sock:/var/run/docker.sock, /etc/localtime:/etc/localtime:ro", "", "nothing"},

		{"./gone:/n", "x-skein: {binds: {./gone: files}}", "a.yml:3: x-skein.binds: ./gone cannot be uploaded"},
		{"./www:/n", "x-skein: {binds: {./www: yes}}", "a.yml:3: x-skein.binds../www: want files or node"},
		{"", "x-skein: {binds: {./www: files}}", "a.yml:3: x-skein.binds../www: ignored"},
	} {
		if err := os.WriteFile("a.yml", fmt.Appendf(nil, "services:\n  a: {image: a, volumes: [%s]}\n%s", c.volumes, c.more), 0o600); err != nil {
			t.Fatal(err)
		}
		s := must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))
		var got string
		for _, b := range s.readBinds() {
			got += b.Path + ":"
			for _, f := range b.Files {
				got += fmt.Sprintf(" [%s %o %s]", f.Name, f.Mode, f.Content)
			}
			if b.Packed != nil {
				got += " packed"
			}
			if b.Data {
				got += " data:"
			}
			got += strings.TrimRight(" "+b.Why, " ") + ";"
		}
		got = stackfile.Format(append(s.Refused, s.Ignored...)) + got + "nothing"
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %s: got %q, want %q", c.volumes, c.more, got, c.want)
		}
	}
}

func TestFilesHaveABudget(t *testing.T) {
	writeTree(t, map[string]string{"d/a": "12", "d/b": "34"})
	for room, fits := range map[budget]bool{{2, 4}: true, {1, 4}: false, {2, 3}: false} {
		if _, err := room.read("d", skipNothing); (err == nil) != fits {
			t.Errorf("%v: %v", room, err)
		}
	}
}
