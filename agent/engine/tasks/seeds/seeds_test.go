package seeds

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestOnlyUntouchedFilesAreReplaced plays scripts: "sync" is the start of a task, and the other verbs are what tasks and people do.
func TestOnlyUntouchedFilesAreReplaced(t *testing.T) {
	for script, want := range map[string]string{
		"sync a=1 d/b=2":                            "a=1 d/b=2",
		"sync a=1; sync a=2; sync a=1":              "a=1",
		"sync a=1 b=1; write c=rows; sync a=2":      "a=2 c=rows",
		"sync a=1; write a=rows; sync a=1":          "a=rows",
		"sync a=1; write a=rows; sync a=2":          "a=rows !a",
		"sync a=1; write a=rows; sync b=1":          "a=rows b=1",
		"write a=rows; sync a=1":                    "a=rows !a",
		"write a=1; sync a=1; sync a=2; sync b=1":   "a=1 b=1",
		"unpack a=1; sync a=1; sync a=2":            "a=2",
		"unpack a=rows; sync a=1; sync a=2":         "a=rows !a",
		"write d=rows; sync d/b=1":                  "d=rows !d/b",
		"sync a=1; delete a; sync a=1":              "",
		"sync a=1; delete a; sync a=2":              "a=2",
		"sync a=1; renew; sync a=1":                 "a=1",
		"sync a=1; open a; sync a=2":                "a=1 !a",
		"sync a=1; write a-wal=rows; sync a=2":      "a=1 a-wal=rows !a",
		"link d; sync d/b=1 ../outside/c=1":         "!../outside/c !d/b",
		"sync a=1; write .skein-seed=cut; sync a=2": "a=2",

		"sync a=1; sync a=2; renew; unpack a=1; sync a=2": "a=2",
		"sync a=1; sync a=2; renew; write a=1; sync a=2":  "a=1 !a",
	} {
		t.Run(script, func(t *testing.T) {
			home := t.TempDir()
			store, dir, outside := New(home+"/notes"), home+"/folder", home+"/outside"
			err := errors.Join(os.Mkdir(dir, 0o755), os.Mkdir(outside, 0o755))
			var withheld []string
			for step := range strings.SplitSeq(script, "; ") {
				verb, argument, _ := strings.Cut(step, " ")
				name, content, _ := strings.Cut(argument, "=")
				if err != nil {
					t.Fatal(err)
				}
				switch path := filepath.Join(dir, name); verb {
				case "sync":
					withheld, err = store.Sync(dir, filesOf(argument), strings.Contains(script, "unpack"))
				case "write", "unpack":
					err = os.WriteFile(path, []byte(content), 0o644)
				case "delete":
					err = os.Remove(path)
				case "renew":
					err = errors.Join(os.Rename(dir, home+"/old"), os.Mkdir(dir, 0o755))
				case "link":
					err = os.Symlink(outside, path)
				case "open":
					var file *os.File
					file, err = os.OpenFile(path, os.O_RDWR, 0)
					t.Cleanup(func() { file.Close() })
				}
			}
			got := append(contents(t, dir), contents(t, outside)...)
			for _, name := range withheld {
				got = append(got, "!"+name)
			}
			if err != nil || strings.Join(got, " ") != want {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		})
	}
}

func filesOf(text string) map[string]File {
	files := map[string]File{}
	for word := range strings.FieldsSeq(text) {
		name, content, _ := strings.Cut(word, "=")
		files[name] = File{Mode: 0o644, Content: []byte(content)}
	}
	return files
}

func contents(t *testing.T, dir string) (found []string) {
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		found = append(found, name+"="+string(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
