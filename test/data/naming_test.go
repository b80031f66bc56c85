package data

import (
	"fmt"
	"testing"

	volumeapi "skein/manager/api/volume"
)

const wikiStack = `x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}
services:
  wiki: {image: "wiki:1", init: true, command: [sleep, "99999"], volumes: [%s], deploy: {update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}}
volumes: {pages: {}}
`

// TestBackupsFollowAName restores the backup of an anonymous volume after it has got a name, and the reverse after a rollback.
func TestBackupsFollowAName(t *testing.T) {
	t.Parallel()
	anonymous := volumeapi.UnnamedName("shop_wiki", 1, "/pages")
	s := newSite(t, "nm", 0)
	s.importBusybox("wiki:1", "VOLUME /pages")
	s.backUpToDirectory()
	deploy := func(mounts string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(wikiStack, mounts)})
		s.do(manager, "succeeded", "deploy", "--yes", "shop")
	}
	backUp := func(name, value string) {
		s.writeValue("shop_wiki", "/pages/home", value)
		s.until(manager, "backed up", "backup", "run", name)
		s.writeValue("shop_wiki", "/pages/home", "spoilt")
	}
	restore := func(name, want string) {
		s.do(manager, "restored", "backup", "restore", "--yes", name)
		s.do(manager, want, "exec", "shop_wiki", "--", "cat", "/pages/home")
	}

	deploy("")
	backUp(anonymous, "first")
	deploy(`"pages:/pages"`)
	restore("shop_pages", "first")
	backUp("shop_pages", "second")
	s.do(manager, "succeeded", "rollback", "shop")
	restore(anonymous, "second")
}
