package data

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

const followStack = `services:
  web:
    image: %s
    init: true
    command: [sh, -c, "grep -v bad /themes/index && exec sleep 99999"]
    volumes: ["static:/static"]
    deploy: {labels: {skein.volume.writers: many}, update_config: {order: start-first, monitor: 1s}}
  nginx:
    image: app:1
    init: true
    command: [sleep, "99999"]
    volumes: ["static:/www:ro"]
    deploy: {update_config: {monitor: 100ms}}
volumes: {static: {}}
`

// TestVolumesFollowTheImage has a named volume with a reader, and an anonymous one, through a release, a rollback and a failed release.
func TestVolumesFollowTheImage(t *testing.T) {
	t.Parallel()
	s := newSite(t, "fi", 0)
	for _, release := range []string{"1", "2", "bad"} {
		s.importRelease(release)
	}
	write := func(release string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(followStack, "app:"+release)})
	}
	want := func(release string) {
		t.Helper()
		s.until(manager, "release "+release, "exec", "shop_nginx", "--", "cat", "/www/index")
		s.until(manager, "release "+release, "exec", "shop_web", "--", "cat", "/themes/index")
	}

	write("1")
	s.do(manager, "succeeded", "deploy", "shop")
	write("2")
	s.do(manager, "succeeded", "deploy", "shop")
	want("2")
	s.do(manager, "", "exec", "shop_nginx", "--", "cat", "/www/1.js", "/www/2.js")

	s.do(manager, "succeeded", "rollback", "shop")
	want("1")

	// The old task stays, and no task starts in the rollback.
	write("bad")
	s.fails("rolled back", "deploy", "shop")
	want("1")

	// Its directory is the volume again, so this write keeps the volume from following.
	s.writeValue("shop_web", "/themes/upload", "picture")
	write("2")
	s.do(manager, "succeeded", "deploy", "shop")
	s.do(manager, "picture\nrelease 1\nrelease 2", "exec", "shop_web", "--", "cat", "/themes/upload", "/themes/index", "/static/index")
}

// importRelease makes the image app:RELEASE.
func (s *shop) importRelease(release string) {
	s.t.Helper()
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		s.t.Skip("needs Debian's package busybox-static")
	}

	dir := s.t.TempDir()
	s.shell("", `cd "$1"; mkdir bin static themes; cp "$2" bin; echo "release $3" | tee static/index "static/$3.js" >themes/index
		for program in sh sleep cat grep tee; do ln -s busybox "bin/$program"; done
		tar -cf image.tar bin static themes`, dir, busybox, release)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", "-c", "VOLUME /themes", filepath.Join(dir, "image.tar"), "app:"+release)
}
