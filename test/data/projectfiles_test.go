package data

import (
	"fmt"
	"testing"
)

// TestProjectFilesOnAnotherDisk follows the files of .:/app to a node that has no checkout, and through a restore on another one.
func TestProjectFilesOnAnotherDisk(t *testing.T) {
	t.Parallel()
	const file = `x-skein: {backup: {to: nas}}
services:
  web:
    image: plain:1
    init: true
    user: "70:71"
    command: [sleep, "99999"]
    volumes: [.:/app, %s]
    deploy: {update_config: {monitor: 100ms}}
`
	s := newSite(t, "pf", 1)
	s.separateDisks()
	s.importBusybox("plain:1")
	s.backUpToDirectory()
	deploy := func(files map[string]string) {
		t.Helper()
		s.writeFiles(s.dir, files)
		s.shell("", "git init && git add code")
		s.do(manager, "succeeded", "deploy", "--yes", "shop")
	}
	taskSees := func(name, want string) {
		t.Helper()
		s.until(manager, want, "exec", "shop_web", "--", "cat", "/app/"+name)
	}

	// Untracked files arrive by binds of their own, in the first deploy and in a later one.
	deploy(map[string]string{"compose.yaml": fmt.Sprintf(file, "./.env:/app/.env:ro"), "code": "version 1", ".env": "KEY=1"})
	taskSees(".env", "KEY=1")
	deploy(map[string]string{"compose.yaml": fmt.Sprintf(file, "./.env:/app/.env:ro, ./later:/app/later:ro"), "later": "KEY=2"})
	taskSees("later", "KEY=2")
	s.do(manager, `"Unwritten": true`, "volume", "inspect", "--cluster", s.dir) // Their mount points are no data.

	s.writeValue("shop_web", "/app/upload", "picture")
	s.until(manager, "backed up", "backup", "run", s.dir) // The folder has no backups until its node has reported the first write.
	s.do(manager, "the check has passed", "backup", "verify", s.dir, "--", "sh", "-c", `grep -w "$HOSTNAME" /etc/hosts`)
	deploy(map[string]string{"code": "version 2"})

	// The other node has never had version 1, which the backup brings there.
	s.writeValue("shop_web", "/app/upload", "damaged")
	first := s.Name + "-" + s.replicas()["web"][0].node.Name
	s.do(manager, "", "node", "update", "--availability", "drain", "--move-volumes", first)
	taskSees("upload", "damaged")
	s.do(manager, "restored", "backup", "restore", s.dir)
	taskSees("upload", "picture")
	taskSees("code", "version 2")

	deploy(map[string]string{"code": "version 3"})
	taskSees("code", "version 3")
}
