package data

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// operatedStack takes the version of web. Its hook notes each run in the database's volume.
// Releases up to 0.16.0 know neither the images of pg and search as databases, nor the ports of search as private.
const operatedStack = `name: shop
x-app: &app
  image: plain:1
  init: true
  command: [sleep, "99999"]
  deploy:
    placement: {constraints: [node.role==worker]}
    update_config: {monitor: 1s, parallelism: 0}
    rollback_config: {monitor: 1s, parallelism: 0}
services:
  db: {<<: *app, volumes: ["db:/data"]}
  worker: {<<: *app, depends_on: [db], profiles: [jobs]}
  built: {<<: *app, image: built, build: built}
  pg:
    <<: *app
    image: bitnami/postgresql:17
    volumes: ["pg:/bitnami/postgresql"]
    deploy: &twice
      replicas: 2
      placement: {constraints: [node.role==worker]}
      update_config: {monitor: 1s}
  search:
    <<: *app
    image: getmeili/meilisearch:1
    command: [sh, -c, "busybox httpd -p 8025 -h /data; exec busybox httpd -f -p 7700 -h /data"]
    ports: ["7700:7700", "8025:8025"]
    deploy: *twice
  migrate:
    image: plain:1
    command: [sh, -c, "echo -n x >>/data/migrations"]
    environment: [MIGRATION_TOKEN]
    volumes: ["db:/data"]
    depends_on: [db]
    x-skein: {hook: before}
  web:
    <<: *app
    command: [busybox, httpd, -f, -p, "8080", -h, /data]
    environment: {VERSION: "%d", KEY: "${KEY}"}
    secrets: [token]
    depends_on: {db: {condition: service_healthy}}
    routes: [{host: shop.test, port: 8080, https: "off", password: ["${STAFF}"]}]
secrets:
  token: {file: token.txt}
volumes:
  db: {}
  pg: {}
`

const operatedDockerfile = "FROM plain:1\nCOPY Dockerfile /\n"

const staffPassword = "open sesame"

// TestStackOfLastRelease has the last release deploy a stack and change it in each way that outlasts a version. At no stage of an upgrade does
// the unchanged file restart a task or run the hook, and a rollback to a revision of that release keeps those changes.
func TestStackOfLastRelease(t *testing.T) {
	t.Parallel()
	// An update of BuildKit can reword EXPOSE in the history, which gives the same layers another image.
	upgradeOperatedStack(t, lastRelease, "ls", operatedDockerfile+"EXPOSE 8080\n")
}

func upgradeOperatedStack(t *testing.T, from release, cluster, dockerfile string) {
	s := newSiteBeforeUpgrade(t, from, cluster)
	s.writeFiles(s.dir, map[string]string{"built/Dockerfile": dockerfile})
	s.operateStack()
	containers := s.allContainers()

	s.Binary = lab.Binary(t)
	// By then a deploy that changed nothing has told the cluster that the worker's profile comes from .env.
	colleague := upgradeStage{"a folder without .env", func() { s.shell("", "rm .env") }}
	for _, stage := range append(s.upgradeStages(from), colleague) {
		t.Logf("=== %s", stage.name)
		stage.reach()
		s.do(manager, "changes: []", "plan", "--format", "changes: {{.Changes}}")
		s.do(manager, "", "deploy", "--yes")
		if from == lastRelease {
			s.deployWithClient(from.binary(t))
		}
		s.wantOperatedStack(2)
		if now := s.allContainers(); !slices.Equal(now, containers) {
			t.Fatalf("with %s, the containers are %v; before: %v", stage.name, now, containers)
		}
	}

	s.do(manager, "", "rollback", "shop_web")
	s.wantOperatedStack(1)

	s.do(manager, "", "scale", "--detach", "shop_pg=1")
	s.fails("would start a second PostgreSQL on volume shop_pg", "scale", "shop_pg=2")
}

// deployWithClient deploys the project with another command line than the site's.
func (s *site) deployWithClient(binary string) {
	s.t.Helper()
	own := s.Binary
	defer func() { s.Binary = own }()

	s.Binary = binary
	s.do(manager, "", "deploy", "--yes")
}

// operateStack deploys two versions, and then scales web, rotates its secret and sets its variable. The folder keeps the leaked values.
func (s *site) operateStack() {
	s.Setenv("MIGRATION_TOKEN", "from-the-shell-of-ci")
	s.do(manager, "", "cluster", "set", "node.down-grace=1h")
	for _, image := range []string{"plain:1", "bitnami/postgresql:17", "getmeili/meilisearch:1"} {
		s.importBusybox(image)
	}
	s.writeFiles(s.dir, map[string]string{
		".env":        "COMPOSE_PROFILES=jobs\nKEY=leaked-key\n",
		"token.txt":   "leaked-token",
		"rotated.txt": "fresh-token",
	})
	s.shell("", `hash=$(echo "$2" | "$1" route password staff); echo "STAFF='$hash'" >>.env`, s.Binary, staffPassword)
	for _, version := range []int{1, 2} {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(operatedStack, version)})
		s.do(manager, "succeeded", "deploy", "--yes")
	}
	s.do(manager, "", "service", "scale", "--detach", "shop_web=2")
	s.awaitWeb("2 leaked-key leaked-token")
	s.do(manager, "", "secret", "update", "shop_token", "rotated.txt")
	s.awaitWeb("2 leaked-key fresh-token")
	s.until(manager, "completed", "service", "inspect", "--format", "{{.UpdateStatus.State}}", "shop_web")
	s.do(manager, "succeeded", "env", "set", "KEY=fresh-key")
	s.wantOperatedStack(2)
}

// wantOperatedStack checks that a version of web runs with all that operateStack has changed, and that the hook has not run since.
func (s *site) wantOperatedStack(version int) {
	s.t.Helper()
	s.awaitWeb(fmt.Sprintf("%d fresh-key fresh-token", version))
	s.awaitRouteStatus(staffPassword, http.StatusOK)
	s.awaitRouteStatus("", http.StatusUnauthorized)
	s.awaitPublicPort("7700")
	s.awaitPublicPort("8025")
	databases := s.replicas()["db"]
	if len(databases) != 1 {
		s.t.Fatalf("db has %d containers", len(databases))
	}
	runs, err := databases[0].run(s.t.Context(), "cat /data/migrations")
	s.must(err)
	if runs != "xx" {
		s.t.Fatalf("the hook has noted %q, want one x for each of the two versions", runs)
	}
}

// awaitWeb waits until web has two replicas, each with the wanted version, variable and secret.
func (s *site) awaitWeb(want string) {
	s.t.Helper()
	s.Eventually(lab.Patience, "two replicas of web have "+want, func() (bool, string) {
		var answers []string
		for _, r := range s.replicas()["web"] {
			out, err := r.run(s.t.Context(), "echo $VERSION $KEY $(cat /run/secrets/token)")
			if err != nil {
				return false, err.Error()
			}
			answers = append(answers, out)
		}
		return slices.Equal(answers, []string{want, want}), strings.Join(answers, ", ")
	})
}

// awaitPublicPort asks each node for a file of search, from outside.
func (s *site) awaitPublicPort(port string) {
	s.t.Helper()
	browser := http.Client{Timeout: lab.Patience, Transport: &http.Transport{DisableKeepAlives: true}}

	for _, n := range s.Nodes {
		s.Eventually(lab.Patience, fmt.Sprintf("port %s of %s is public", port, n.Name), func() (bool, string) {
			response, err := browser.Get("http://" + net.JoinHostPort(n.Address, port) + "/shipped")
			if err != nil {
				return false, err.Error()
			}
			response.Body.Close()
			return response.StatusCode == http.StatusOK, response.Status
		})
	}
}

// awaitRouteStatus asks each node for the route of web. Without a password it does not log in.
func (s *site) awaitRouteStatus(password string, want int) {
	s.t.Helper()
	browser := http.Client{Timeout: lab.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, n := range s.Nodes {
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+n.Address+"/shipped", nil)
		s.must(err)
		request.Host = "shop.test"
		if password != "" {
			request.SetBasicAuth("staff", password)
		}
		s.Eventually(lab.Patience, fmt.Sprintf("%s answers the password %q with %d", n.Name, password, want), func() (bool, string) {
			answer, err := browser.Do(request)
			if err != nil {
				return false, err.Error()
			}
			answer.Body.Close()
			return answer.StatusCode == want, answer.Status
		})
	}
}
