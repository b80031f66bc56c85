package browser

import (
	"testing"

	"skein/runtime/shellquote"
	"skein/test/lib/images"
	"skein/test/lib/lab"
	"skein/test/lib/unpacked"
)

func TestPostgreSQL(t *testing.T) {
	lab.NeedRoot(t)
	image, err := images.OfficialPostgreSQL(t.Context(), t.TempDir(), unpacked.Tree(t, unpacked.PostgreSQL))
	if err != nil {
		t.Fatal(err)
	}

	walk(t, "postgres.mjs", "IMPORT_POSTGRES="+shellquote.Words(image.ImportArguments("postgres:17")))
}
