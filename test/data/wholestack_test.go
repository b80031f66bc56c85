package data

import (
	"path/filepath"
	"slices"
	"testing"

	"skein/manager/api/backup/destination/s3test"
	volumeapi "skein/manager/api/volume"
)

// publishedStack keeps its data as most published Compose files do: without a named volume.
const publishedStack = `x-app: &app
  init: true
  command: [sleep, "99999"]
  deploy: &deploy
    update_config: {monitor: 1s}
services:
  db:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    volumes: ["./postgres:/data"]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
    deploy: *deploy
  web: {<<: *app, image: "plain:1", volumes: ["./uploads:/uploads"]}
  blog: {<<: *app, image: "blog:1"}
`

const backupLine = `x-skein: {backup: {to: offsite, schedule: "off", freeze: 1m}}` + "\n"

// TestOneLineProtectsAllData adds the backup line to a running stack, and then loses every machine.
func TestOneLineProtectsAllData(t *testing.T) {
	t.Parallel()
	const bucket = "s3://" + s3test.Name + "/whole/"
	s := newSite(t, "ws", 1)
	s.separateDisks()
	s.serveS3()
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	s.importBusybox("plain:1")
	s.importBusybox("blog:1", "VOLUME /var/www/html")
	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "offsite", bucket)
	s.writeFiles(s.dir, map[string]string{"compose.yaml": publishedStack})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.do(manager, "", psql("create table orders as select 'teapot' item")...)
	s.writeValue("shop_web", "/uploads/photo", "sunset")
	s.writeValue("shop_blog", "/var/www/html/theme", "twenty")

	containers := s.allContainers()
	s.writeFiles(s.dir, map[string]string{"compose.yaml": backupLine + publishedStack})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	if now := s.allContainers(); !slices.Equal(now, containers) {
		t.Errorf("the backup line has replaced containers: %v, before: %v", now, containers)
	}

	data := []struct{ service, volume, check string }{
		{"shop_db", filepath.Join(s.dir, "postgres"), "/pg/psql -XAt -h /tmp -U postgres -c 'table orders' | grep teapot"},
		{"shop_web", filepath.Join(s.dir, "uploads"), "grep sunset /uploads/photo"},
		{"shop_blog", volumeapi.UnnamedName("shop_blog", 1, "/var/www/html"), "grep twenty /var/www/html/theme"},
	}
	for _, d := range data {
		s.until(manager, d.volume, "backup", "status")
	}
	s.do(manager, "backed up", "backup", "run", "--all")

	// A verification that looked at the live data would fail now.
	s.do(manager, "", psql("delete from orders")...)
	s.writeValue("shop_web", "/uploads/photo", "later")
	s.writeValue("shop_blog", "/var/www/html/theme", "later")
	for _, d := range data {
		s.do(manager, "passed", "backup", "verify", d.volume, "--", "sh", "-c", d.check)
	}

	for _, n := range s.Nodes {
		s.must(s.Kill(n))
	}
	_, err := s.Spare(t.Context(), "worker")
	s.must(err)
	s.entry = len(s.Nodes) - 1
	s.do(s.entry, "restored", "swarm", "restore", "--recovery-key", "recovery.key", bucket)
	s.do(s.entry, "restored on node", "backup", "restore", "--all")
	s.do(s.entry, "", "backup", "resume")
	for _, d := range data {
		s.until(s.entry, "", "exec", d.service, "--", "sh", "-c", d.check)
		s.do(s.entry, `to "offsite"`, "backup", "run", d.volume)
	}
	s.do(s.entry, "", "exec", "shop_db", "--", "/pg/pg_amcheck", "-h", "/tmp", "-U", "postgres", "--install-missing", "--heapallindexed", "postgres")
	s.shell("sunset", `cat "$1/postgres/pg/PG_VERSION" "$1/uploads/photo"`, s.projectOn(s.entry))

	s.RestartManagersAndCutPower()
	for _, d := range data {
		s.until(s.entry, "", "exec", d.service, "--", "sh", "-c", d.check)
	}
}
