package packaging

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func TestChooseVersion(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct{ asked, tag, want string }{
		{"", "", "0.9.0-dev.20300102030405"},
		{"", "v1.2.3", "1.2.3"},
		{"v2.0.0-rc.1", "v1.2.3", "2.0.0-rc.1"},
		{"1.2", "", ""},
		{"1.2.3/../x", "", ""},
	} {
		got, err := chooseVersion(c.asked, c.tag, "0.9.0", at)
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("asked for %q at tag %q: got %q, %v, want %q", c.asked, c.tag, got, err, c.want)
		}
	}
}

func TestOnlyGoFilesDateASourceWithoutGit(t *testing.T) {
	got, err := newestGoFile(fstest.MapFS{
		"go.mod":          {ModTime: time.Unix(1, 0)},
		"cmd/a/main.go":   {ModTime: time.Unix(2, 500)},
		"dist/skein.deb":  {ModTime: time.Unix(3, 0)},
		".cache/other.go": {ModTime: time.Unix(4, 0)},
	})
	if err != nil || !got.Equal(time.Unix(2, 0)) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestACheckoutOnWindowsGivesTheSameUnit(t *testing.T) {
	source := filepath.Join(t.TempDir(), "unit.go")
	if err := os.WriteFile(source, []byte("package daemon\r\n\r\nconst unit = `[Unit]\r\n`\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readLiteral(source, "unit"); got != "[Unit]\n" {
		t.Errorf("the unit is %q, %v", got, err)
	}
}

func TestListContents(t *testing.T) {
	got := strings.Split(listContents(Tree{"bin/skein": nil, "share/doc/skein/start/install.md": nil, zshCompletion: nil}), "\n")
	for _, want := range []string{
		`  - {src: "usr/bin/skein", dst: "/usr/bin/skein", packager: "", file_info: {mode: 0755}}`,
		`  - {src: "usr/share/zsh/site-functions/_skein", dst: "/usr/share/zsh/vendor-completions/_skein", packager: "deb", file_info: {mode: 0644}}`,
		`  - {dst: "/usr/share/doc/skein", type: dir}`,
		`  - {dst: "/usr/share/doc/skein/start", type: dir}`,
	} {
		if !slices.Contains(got, want) {
			t.Errorf("%s is missing from\n%s", want, strings.Join(got, "\n"))
		}
	}
}

func TestRemoveReleaseKeepsOtherFiles(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{ChecksumsName: {Data: []byte("0  skein_1_amd64\n0  skein_1_gone\n0  notes\n")}, "skein_1_amd64": {}, "skein_mine": {}, "notes": {}}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	if err := removeRelease(dir); err != nil {
		t.Fatal(err)
	}
	for name := range files {
		_, err := os.Stat(filepath.Join(dir, name))
		if isGone := err != nil; isGone != (name == "skein_1_amd64") {
			t.Errorf("%s is gone: %v", name, isGone)
		}
	}
}
