package volumes

import (
	"path"
	"testing"
)

func TestMatchFolder(t *testing.T) {
	folders := []string{"/srv/shop/uploads", "/srv/blog/uploads", "/srv/shop/data/pg"}
	for _, test := range []struct{ workDir, typed, want string }{
		{"/srv/blog", "./uploads", "/srv/blog/uploads"},
		{"/srv/blog", "../shop/uploads/", "/srv/shop/uploads"},
		{"/home", "./data/pg", "/srv/shop/data/pg"},
		{"/home", "./uploads", ""},
		{"/home", "./g", ""},
		{"/home", "./", ""},
	} {
		got, err := matchFolder(test.typed, path.Join(test.workDir, test.typed), folders)
		if got != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}
