package registries

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/test/lib/lab"
)

// helper is a credential helper as clouds have them, whose passwords change: it reads the one of today from a file.
const helper = `#!/bin/sh
read -r registry
printf '{"ServerURL":"%%s","Username":"deploy","Secret":"%%s"}' "$registry" "$(cat %s)"
`

// TestRegistryWithPasswords logs in, pushes, and runs services of private images, also after everything that was given at the beginning has expired.
func TestRegistryWithPasswords(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	write(t, secret, "second", 0o600)
	write(t, filepath.Join(dir, "docker-credential-mock"), fmt.Sprintf(helper, secret), 0o755)
	t.Setenv("PATH", os.Getenv("PATH")+":"+dir) // of the daemons too
	t.Setenv("DOCKER_CONFIG", filepath.Join(dir, "config"))
	l := lab.New(t, "reg1", 1, 2)
	g := serveGuarded(t, l)
	refused := func(want string, args ...string) {
		t.Helper()
		out, errOut, code := l.Docker(0, args...)
		if code == 0 || !strings.Contains(out+errOut, want) {
			t.Errorf("docker %v: exit code %d, want an error with %q:\n%s%s", args, code, want, out, errOut)
		}
	}

	// from the command line of a person
	web, other := g.host+"/team/web", g.host+"/team/other"
	l.Must(0, "pull", l.Image("v1"))
	l.Must(0, "tag", l.Image("v1"), web+":v1")
	l.Must(0, "tag", l.Image("v1"), other+":v1")
	refused("docker login "+g.host, "push", web+":v1")
	refused("incorrect username or password", "login", "-u", "deploy", "-p", "wrong", g.host)
	l.Must(0, "login", "-u", "deploy", "-p", "first", g.host)
	g.cutNext()
	if out := l.Must(0, "push", web+":v1"); !strings.Contains(out, "Pushed") || !strings.Contains(out, "v1: digest: sha256:") {
		t.Errorf("push:\n%s", out)
	}
	if sent := g.uploads(); len(sent) != 2 || sent[1] > sent[0]/2+1 {
		t.Errorf("an upload that broke in the middle was sent in parts of %v bytes, want the second to be the rest", sent)
	}
	for name, want := range map[string]string{web: "Layer already exists", other: "Mounted from team/web"} {
		if out := l.Must(0, "push", "-a", name); !strings.Contains(out, want) {
			t.Errorf("push %s: want %s:\n%s", name, want, out)
		}
	}

	// services, of images that no node has
	runs := func(service string, node int, image string) {
		t.Helper()
		l.Eventually(time.Minute, service+" runs "+image, func() (bool, string) {
			out, _, _ := l.Docker(node, "ps", "--no-trunc", "--format", "{{.Image}}", "--filter", "label=com.docker.swarm.service.name="+service)
			tasks, _, _ := l.Docker(0, "service", "ps", "--no-trunc", service)
			return strings.Contains(out, image), tasks
		})
	}
	// A new service is pinned to what its tag means now, also if only the cluster may ask that.
	create := func(service string, node int, image string, flags ...string) {
		t.Helper()
		l.Must(0, slices.Concat([]string{"service", "create", "-d", "--name", service, "--constraint", "node.hostname==reg1-" + l.Nodes[node].Name}, flags, []string{image})...)
		runs(service, node, image+"@sha256:")
	}
	create("own", 1, g.offer(t, l, "team/own", "v1"), "--with-registry-auth")
	g.expire("") // the tokens, not the password
	next := g.offer(t, l, "team/own", "v2")
	l.Must(0, "service", "update", "-d", "--image", next, "own")
	runs("own", 1, next)

	// A task's pull gets no login of a person, so its error must name the cluster's.
	l.Must(0, "service", "create", "-d", "--name", "locked", "--restart-condition", "none", g.offer(t, l, "team/locked", "v1"))
	l.Eventually(time.Minute, "the task's error names the cluster's login", func() (bool, string) {
		out := l.Must(0, "service", "ps", "--no-trunc", "--format", "{{.Error}}", "locked")
		return strings.Contains(out, "skein registry login -u USER "+g.host) && !strings.Contains(out, "docker login"), out
	})
	l.Must(0, "service", "rm", "locked")

	skein(t, l, "first", "registry", "login", "-u", "deploy", "--password-stdin", g.host)
	l.Must(0, "logout", g.host)
	refused("pull access denied", "pull", g.offer(t, l, "team/late", "v1"))
	g.expire("")
	create("late", 1, g.host+"/team/late:v1")

	// The cluster's login also serves FROM. Once it has expired, a deploy is refused.
	project := t.TempDir()
	write(t, filepath.Join(project, "Dockerfile"), "FROM "+g.offer(t, l, "team/base", "v1"), 0o600)
	skein(t, l, "", "build", project)
	compose := filepath.Join(project, "compose.yaml")
	write(t, compose, fmt.Sprintf("services: {web: {image: '%s/team/late:v1', deploy: {replicas: 0}}}", g.host), 0o600)
	skein(t, l, "", "deploy", "-f", compose, "shop")

	// A name of the cluster hides the registry's image only if somebody allows it, and only that image.
	late := g.host + "/team/late:v1"
	l.Must(0, "tag", l.Image("v1"), late)
	_, advice, _ := strings.Cut(skeinFails(t, l, "image rm --cluster "+late, "deploy", "-f", compose, "shop"), "--allow ")
	allowed := strings.Trim(strings.Fields(advice)[0], "'")
	skein(t, l, "", "deploy", "-f", compose, "--allow", allowed, "shop")
	skein(t, l, "", "deploy", "-f", compose, "shop")
	release := webapp(t, l, "/release")
	if _, err := g.reg.Put("team/late:v1", release.MediaType, release.Manifest, release.Blobs()...); err != nil {
		t.Fatal(err)
	}
	skeinFails(t, l, "its registry has another image", "deploy", "-f", compose, "--allow", allowed, "shop")
	skein(t, l, "", "image", "rm", "--cluster", late)
	skein(t, l, "", "deploy", "-f", compose, "shop")

	g.expire("second")
	skeinFails(t, l, "Renew the login", "deploy", "-f", compose, "shop")
	skein(t, l, "", "deploy", "--resolve-image", "changed", "-f", compose, "shop")

	skein(t, l, "", "registry", "login", "--helper", "mock", g.host)
	g.expire("second")
	create("cloud", 2, g.offer(t, l, "team/cloud", "v1"))
	if list := skein(t, l, "", "registry", "ls"); !strings.Contains(list, "mock") || strings.Contains(list, "second") {
		t.Errorf("registries of the cluster:\n%s", list)
	}
}

// skein runs our own command line against the first node.
func skein(t *testing.T, l *lab.Lab, stdin string, args ...string) string {
	t.Helper()
	out, err := runSkein(t, l, stdin, args)
	if err != nil {
		t.Fatalf("skein %v: %v\n%s", args, err, out)
	}
	return out
}

// skeinFails is skein for a command that must fail with a certain message.
func skeinFails(t *testing.T, l *lab.Lab, want string, args ...string) string {
	t.Helper()
	out, err := runSkein(t, l, "", args)
	if err == nil || !strings.Contains(out, want) {
		t.Fatalf("skein %v: %v, want an error with %q:\n%s", args, err, want, out)
	}
	return out
}

func runSkein(t *testing.T, l *lab.Lab, stdin string, args []string) (string, error) {
	cmd := exec.CommandContext(t.Context(), l.Binary, args...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+l.Nodes[0].Socket)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}
