package apidoc

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"skein/agent/api/dockerapi"
)

// hollow has every backend, and panics when one is called. The router answers that with 500: the request got through.
type hollow struct {
	dockerapi.Volumes
	dockerapi.Archives
	dockerapi.ClusterVolumes
	dockerapi.ImageMaker
	dockerapi.Limits
	dockerapi.Registries
	dockerapi.Builder
}

func TestRouterAgrees(t *testing.T) {
	var b hollow
	router := dockerapi.New(dockerapi.Config{Volumes: b, ClusterVolumes: b, Archives: b, ImageMaker: b, Limits: b, Registries: b, Builder: b})
	for it, decision := range parse(read(t, page)) {
		if it.name != itself {
			continue
		}
		method, path, _ := strings.Cut(strings.NewReplacer("{", "", "}", "").Replace(it.of), " ")
		w := httptest.NewRecorder()
		router.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		if strings.Contains(w.Body.String(), "page not found") || (w.Code == http.StatusNotImplemented) != strings.HasPrefix(decision, "refused") {
			t.Errorf("%s is %q, and answers %d %s", it.of, decision, w.Code, w.Body)
		}
	}
}

// TestHonouredIsRead finds names that no code mentions. What the code does with them is for other tests.
func TestHonouredIsRead(t *testing.T) {
	parameters := words(t, `"([\w-]+)"`, "agent/api/dockerapi")
	selected := words(t, `\.([A-Z]\w*)`, "agent", "manager", "cmd/daemon")
	for it, decision := range parse(read(t, page)) {
		known := selected
		if strings.Contains(it.of, "/") {
			known = parameters
		}
		if decision == "honoured" && it.name != itself && known[it.name] == 0 {
			t.Errorf("%s of %s is called honoured, but no code reads it", it.name, it.of)
		}
	}
}

// words counts the pattern's group in the product's code in the folders.
func words(t *testing.T, pattern string, folders ...string) map[string]int {
	found, re := map[string]int{}, regexp.MustCompile(pattern)
	for _, folder := range folders {
		err := filepath.WalkDir("../../"+folder, func(file string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") && !strings.HasSuffix(file, ".pb.go") &&
				!strings.HasSuffix(filepath.Dir(file), "test") {
				for _, m := range re.FindAllStringSubmatch(read(t, file), -1) {
					found[m[1]]++
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}
