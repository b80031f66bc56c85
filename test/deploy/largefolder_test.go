package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"skein/cmd/dev"
	"skein/test/lib/images"
	"skein/test/lib/lab"
)

// largeSite is a stack whose pages are a bound folder, with one replica for each node.
type largeSite struct {
	*user
	name  string
	port  int
	files int
}

// deployLargeSite deploys from one checkout, and then the same files from another. Each file has 40 kB.
func deployLargeSite(u *user, files int, constraint string) largeSite {
	s := largeSite{user: u, port: u.port(), files: files}
	s.name = fmt.Sprint("site", s.port)
	for i := range files {
		u.write(fmt.Sprint("first/site/pages/", i), fmt.Sprintf("page %-39995d", i))
	}
	u.write("first/site/version", "one")
	u.write("first/robots.txt", "nested")
	u.write("first/compose.yaml", fmt.Sprintf(`services:
  web:
    image: ${APP}:v1
    ports: ["%d:8080"]
    volumes: [./site:/www:ro, ./robots.txt:/www/new/robots.txt:ro]
    deploy:
      replicas: 3
      placement: {constraints: [%s]}
      update_config: {monitor: 100ms, parallelism: 0}
      rollback_config: {monitor: 100ms, parallelism: 0}
`, s.port, constraint))

	// These nodes see our disk. With the checkout moved away, a path of the node would be empty.
	u.run("cd first && skein deploy --strict "+s.name+" && cd .. && cp -r first second && rm -r first", 0, "Uploading ./site")
	s.awaitVersion("one")

	tasks := "skein service ps -q " + s.name + "_web"
	before := u.run(tasks, 0)
	out := u.run("cd second && skein deploy "+s.name, 0, "No changes")
	if strings.Contains(out, "Uploading") || u.run(tasks, 0) != before {
		u.t.Fatalf("a deploy from another checkout has sent files or replaced tasks:\n%s", out)
	}
	return s
}

func (s largeSite) awaitVersion(version string) {
	s.t.Helper()
	www := s.url(0, s.port) + "/file/www/"
	s.awaitPage(www+"version", version)
	s.awaitPage(www+"new/robots.txt", "nested")
	s.awaitPage(fmt.Sprint(www, "pages/", s.files-1), fmt.Sprint("page ", s.files-1))
}

// edit goes by a plan, which uploads nothing.
func (s largeSite) edit(version string) {
	s.t.Helper()
	s.write("second/site/version", version)
	s.run("cd second && skein plan "+s.name, 0, "site changed")
	s.run("cd second && skein apply "+s.name, 0, "Uploading ./site")
	s.awaitVersion(version)
}

func TestALargeFolderIsUploaded(t *testing.T) {
	// A plan covers its nodes, and other tests change which one is the emptiest.
	s := deployLargeSite(newUser(t), 60, "node.role==manager")
	s.edit("two")

	s.run("skein rollback "+s.name, 0)
	s.awaitVersion("one")
	s.run("skein stack rm "+s.name, 0)
}

func TestALargeSiteSurvivesANodesLoss(t *testing.T) {
	u := newUser(t)
	ctx, cancel := context.WithTimeout(t.Context(), lab.Patience)
	defer cancel()

	// The shared cluster must keep its nodes.
	name := "l" + shared.name[1:]
	t.Cleanup(func() { _ = dev.Down(name) })
	own, err := dev.Up(ctx, dev.Options{Name: name, Managers: 3, Binary: filepath.Join(shared.dir, "skein")})
	if err != nil {
		t.Fatal(err)
	}
	_, registry, err := images.Serve(own.HostAddr(), images.Program{Ref: "app:v1", Path: "/app", File: filepath.Join(shared.dir, "app")})
	if err != nil {
		t.Fatal(err)
	}

	u.Cluster = own
	connectTo := func(n *dev.Node) {
		u.env = append(u.env, "SKEIN_HOST=unix://"+n.Socket, "DOCKER_HOST=unix://"+n.Socket)
	}
	u.env = append(u.env, "APP="+registry+"/app")
	connectTo(own.Nodes[2])
	s := deployLargeSite(u, 5000, "")
	s.edit("two")

	t.Log("The node that took both uploads is lost.")
	if err := own.Kill(own.Nodes[2]); err != nil {
		t.Fatal(err)
	}
	connectTo(own.Nodes[0])
	u.await("skein node ls --format {{.Status}}", "Down")
	u.await("skein service ls --format {{.Replicas}}", "3/3")
	s.awaitVersion("two")

	u.run("skein rollback "+s.name, 0)
	s.awaitVersion("one")
}
