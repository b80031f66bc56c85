package data

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// adoptedStacks has the arguments of plan and deploy for production and for its preview.
var adoptedStacks = [][]string{{"shop"}, {"--preview", "pr-1", "--env-file", "preview.env", "shop"}}

// TestAppsFromBeforeTheirRecords has the last release in which apps have no record deploy a stack and a preview. After the upgrade their
// unchanged files must give empty plans, and no container may be replaced until somebody changes a variable.
func TestAppsFromBeforeTheirRecords(t *testing.T) {
	t.Parallel()
	s := newShopOfBinary(t, releaseOfLevel8.binary(t), "ad", 1, 2)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "base:1")
	s.writeAdoptedProject()
	s.do(manager, "", "cluster", "set", "node.down-grace=1h", "preview.domain=previews.test")
	s.do(manager, "", "swarm", "recovery-key", "recovery.key")
	s.do(manager, "", "backup", "target", "set", "--recovery-key", "recovery.key", "--node", s.Name+"-n1", "disk", t.TempDir())
	for _, stack := range adoptedStacks {
		s.do(manager, "succeeded", append([]string{"deploy", "--yes"}, stack...)...)
	}
	containers := s.allContainers()
	wantNoChange := func(when string, stacks ...[]string) {
		t.Helper()
		for _, stack := range stacks {
			s.do(manager, "changes: []", append([]string{"plan", "--format", "changes: {{.Changes}}"}, stack...)...)
			s.do(manager, "", append([]string{"deploy", "--yes"}, stack...)...)
		}
		s.wantContainers(containers, when)
	}

	s.Binary = lab.Binary(t)
	s.restartWith(s.Binary, s.Nodes...)
	s.awaitNodes()
	wantNoChange("with new daemons", adoptedStacks...)
	s.until(manager, "", "swarm", "upgrade", "--finish")
	wantNoChange("at the new feature level", adoptedStacks...)

	// The deploys that changed nothing have given the cluster the file and its variables.
	s.must(os.Remove(filepath.Join(s.dir, ".env")))
	wantNoChange("without .env", adoptedStacks[0])
	s.do(manager, "succeeded", "env", "set", "DB_PASSWORD=changed")
	s.do(manager, "postgres://app:changed@db/shop sk_live_5c1d7e20", "exec", "shop_web", "--", "sh", "-c", "echo $DATABASE_URL $STRIPE_KEY")
}

// writeAdoptedProject makes a Git checkout of testdata/adopted.yaml.
func (s *shop) writeAdoptedProject() {
	compose, err := os.ReadFile("testdata/adopted.yaml")
	s.must(err)
	hash := exec.Command(s.Binary, "route", "password", "staff")
	hash.Stdin = strings.NewReader("open sesame")
	staff, err := hash.Output()
	s.must(err)
	shared := fmt.Sprintf("REGION=eu\nDB_PASSWORD=9b41f07a3e\nSTAFF='%s'\n", strings.TrimSpace(string(staff)))
	for name, content := range map[string]string{
		"compose.yaml":        string(compose),
		".env":                shared + "STRIPE_KEY=sk_live_5c1d7e20\nTOKEN_FILE=token.txt\n",
		"preview.env":         shared + "STRIPE_KEY=sk_test_0\nTOKEN_FILE=preview-token.txt\n",
		"web.env":             "WORKERS=2\n",
		"token.txt":           "token-83c6d1f5",
		"preview-token.txt":   "token-for-tests",
		"image/Dockerfile":    "FROM base:1\nARG REGION\nENV BUILT_FOR=$REGION\n",
		"app.conf":            "workers 2\n",
		"site/index.html":     "welcome\n",
		"templates/mail.txt":  "thank you\n",
		"config/settings.ini": "[queue]\n",
		"uploads/.gitkeep":    "",
	} {
		path := filepath.Join(s.dir, name)
		s.must(os.MkdirAll(filepath.Dir(path), 0o755))
		s.must(os.WriteFile(path, []byte(content), 0o644))
	}
	s.must(exec.Command("git", "-C", s.dir, "init").Run())
	s.must(exec.Command("git", "-C", s.dir, "add", ".").Run())
}

func (s *shop) allContainers() (names []string) {
	for node := range s.Nodes {
		names = append(names, strings.Fields(s.do(node, "", "ps", "--format", "{{.Names}}/{{.ID}}"))...)
	}
	slices.Sort(names)
	return names
}
