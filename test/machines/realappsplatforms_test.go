package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// baseImage has Debian's build of a program in place of the image that a registry would serve.
type baseImage struct {
	name         string
	archive      string   // from test/apps/packages or test/machines/packages
	instructions []string // as in a Dockerfile
}

var (
	celeryImage = baseImage{name: "celery:5", archive: "celery.tar"}
	nodeImage   = baseImage{name: "node:26", archive: "node.tar"}
	phpImage    = baseImage{name: "php:8-fpm", archive: "php-fpm.tar"}
	nginxImage  = baseImage{name: "nginx:1", archive: "nginx.tar", instructions: []string{`CMD ["nginx", "-g", "daemon off;"]`}}
	redisImage  = baseImage{name: "redis:7", archive: "redis.tar", instructions: []string{
		"VOLUME /data",
		`CMD ["redis-server", "--dir", "/data", "--protected-mode", "no"]`,
	}}
	rabbitMQImage = baseImage{name: "rabbitmq:3", archive: "rabbitmq.tar", instructions: []string{
		"VOLUME /var/lib/rabbitmq",
		"ENV HOME=/var/lib/rabbitmq RABBITMQ_LOGS=-",
		`CMD ["/usr/lib/rabbitmq/bin/rabbitmq-server"]`,
	}}
)

// platform is what runs the projects: Compose or Skein.
type platform struct {
	*rig
	name          string
	servers       []*machine // The first one has the images' archives, and is never lost.
	user          shell      // of the person who has the projects, in /home/ann
	deployCommand string
	scaleCommand  func(realApp) string // lacks only the number
	nameSeparator string               // between project and service, in a container's name
}

func needDirectory(t *testing.T, variable string) string {
	dir := os.Getenv(variable)
	if dir == "" {
		t.Skipf("needs %s, which test/run makes", variable)
	}
	return dir
}

func newComparison(t *testing.T, apps []realApp) *comparison {
	needRelease(t)
	archives := needDirectory(t, "SKEIN_APPS_PACKAGES") + ":" + needDirectory(t, "SKEIN_REAL_APPS_PACKAGES")
	plugins := needDirectory(t, "DOCKER_CONFIG")

	c := &comparison{rig: newRig(t), apps: apps}
	c.manager = c.bootWith(archives, "a", "203.0.113.1")
	c.removed = c.boot("b", "203.0.113.2")
	c.lost = c.boot("c", "10.1.0.3")
	c.standalone = c.bootWith(archives, "d", "203.0.113.4")

	c.compose = c.newComposePlatform(plugins)
	c.skein = c.newSkeinPlatform()
	c.check(errors.Join(concurrently(c.platforms(), func(p *platform) error { return p.importImages(apps) })...))
	return c
}

// newComposePlatform gives d the stock docker compose and an engine that is in no cluster, so no rule of the cluster shapes the oracle.
func (c *comparison) newComposePlatform(plugins string) *platform {
	c.standalone.must("cd /tmp; curl -fsSO " + releaseURL + "/" + c.deb() + "; apt-get install -y ./" + c.deb())
	c.standalone.await("skein info")
	c.standalone.putProgram("docker")
	c.standalone.putFolder(plugins, plugins) // They refer to their own files by full paths.
	c.standalone.must("mkdir -p ~/.docker; ln -s " + quote(plugins+"/cli-plugins") + " ~/.docker")
	c.standalone.putProjects()

	const environment = "export DOCKER_HOST=unix:///run/skein/skein.sock; "
	return &platform{
		rig:           c.rig,
		name:          "Compose",
		servers:       []*machine{c.standalone},
		user:          func(script string) (string, bool) { return c.standalone.try(environment + script) },
		deployCommand: "docker compose --progress quiet up --detach --build",
		scaleCommand:  func(app realApp) string { return "docker compose --progress quiet scale " + app.scaled + "=" },
		nameSeparator: "-",
	}
}

func (c *comparison) newSkeinPlatform() *platform {
	c.install()
	c.manager.must("mkdir /var/backups/skein")
	c.ann(`skein machine add -y --managers 1 root@a root@b root@c
		skein swarm recovery-key recovery.key
		skein backup target set --recovery-key recovery.key --state-schedule off --node a nas /var/backups/skein`, true)

	c.laptop.putProgram("git")
	c.laptop.putProjects()
	const backUpEverything = `x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}`
	for _, app := range c.apps {
		c.laptop.must(asAnn("cd " + app.name + "; echo " + quote(backUpEverything) + " >compose.override.yaml; git init; git add ."))
	}

	return &platform{
		rig:           c.rig,
		name:          "Skein",
		servers:       []*machine{c.manager, c.removed, c.lost},
		user:          func(script string) (string, bool) { return c.laptop.try(asAnn(script)) },
		deployCommand: "skein deploy --yes",
		scaleCommand:  func(app realApp) string { return "skein scale " + app.name + "_" + app.scaled + "=" },
		nameSeparator: "_",
	}
}

func (m *machine) putProgram(name string) {
	path, err := exec.LookPath(name)
	if err != nil {
		m.Skipf("needs the program %s", name)
	}
	m.put(path, "/usr/bin/"+name)
}

// putFolder copies a folder of this machine, and gives it to the user 1000: that is ann, and "app" in the images.
func (m *machine) putFolder(from, to string) {
	archive := filepath.Join(m.TempDir(), "folder.tar")
	m.check(exec.Command("tar", "-cf", archive, "--owner=1000", "--group=1000", "--numeric-owner", "--mode=a+rX", "-C", from, ".").Run())
	m.put(archive, "/tmp/folder.tar")
	m.must(fmt.Sprintf("mkdir -p %s; tar -xf /tmp/folder.tar --no-overwrite-dir -C %[1]s; rm /tmp/folder.tar", quote(to)))
}

func (m *machine) putProjects() {
	m.putFolder("testdata", "/home/ann")
	m.must("cd /home/ann/node; cp -p .env.example .env")
}

func (p *platform) importImages(apps []realApp) error {
	var commands []string
	for _, app := range apps {
		for _, image := range app.images {
			command := "skein import"
			for _, instruction := range image.instructions {
				command += " -c " + quote(instruction)
			}
			commands = append(commands, command+" /"+image.archive+" "+image.name)
		}
	}

	slices.Sort(commands)
	for _, command := range slices.Compact(commands) {
		if out, ok := p.servers[0].try(command); !ok {
			return fmt.Errorf("for %s: %s: %s", p.name, command, out)
		}
	}
	return nil
}

// inProject runs a command of the user in an app's folder.
func (p *platform) inProject(app realApp, command string) error {
	began := time.Now()
	out, ok := p.user("cd /home/ann/" + app.name + "; " + command)
	p.Logf("%s$ %s (%v)\n%s", app.name, command, time.Since(began).Round(time.Second), out)
	if !ok {
		return fmt.Errorf("%q has failed, with the output above", command)
	}
	return nil
}
