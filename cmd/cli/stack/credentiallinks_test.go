package stack

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A build that leaves out only the link .env would still copy its values into the image, under the name of the link's target.
func TestWithLinksAndCopies(t *testing.T) {
	project := withoutLinks(t.TempDir())
	if err := os.WriteFile(filepath.Join(project, "production.conf"), []byte("TOKEN=abc\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{".env": "production.conf", "current": "."} {
		if err := os.Symlink(target, filepath.Join(project, link)); err != nil {
			t.Fatal(err)
		}
	}

	for _, test := range []struct{ name, file, want string }{
		{"the link itself", ".env", ".env"},
		{"the target of the link", ".env", "production.conf"},
		{"a backup", ".env", ".env.bak"},
		{"a link in a linked folder", "current/.env", ".env"},
	} {
		t.Run(test.name, func(t *testing.T) {
			files := withLinksAndCopies([]string{filepath.Join(project, test.file)})

			if !slices.Contains(files, filepath.Join(project, test.want)) {
				t.Errorf("got %q, want %s among them", files, test.want)
			}
		})
	}
}
