package data

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/client"

	"skein/manager/api"
	"skein/test/lib/lab"
)

var formerFlag = flag.String("former", "", "binary of the release for TestStateOfRelease, in place of the last one")

// atMinLevel is in the output of "swarm upgrade" from the moment that this build leads an old cluster.
var atMinLevel = fmt.Sprint("has feature level ", api.MinLevel)

// TestStateOfRelease has any release make a cluster and its backup. Then all daemons restart together on this build.
func TestStateOfRelease(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	former := *formerFlag
	if former == "" {
		former = lastRelease.binary(t)
	}

	for _, c := range []struct {
		name, cluster     string
		managers, workers int
	}{
		{"one manager", "os1", 1, 2},
		{"three managers", "os3", 3, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			old := &oldCluster{level: levelOfBinary(t, former)}
			old.start(t, former, c.cluster, c.managers, c.workers)
			old.wantSkipRefused()
			old.upgradeAllAtOnce()
			if !old.isFirstRelease() {
				old.restoreBackup()
			}
		})
	}
}

// oldCluster runs formerStack and the site.
type oldCluster struct {
	*shop
	// level is 0 for the first release.
	level uint32
	// objects is the inventory that the release has stored.
	objects []string
}

// isFirstRelease tells a release that can neither build, nor deploy by itself, nor back up. It ignores an image's VOLUME.
func (c *oldCluster) isFirstRelease() bool { return c.level == 0 }

// levelOfBinary returns 0 for the first release, which cannot say.
func levelOfBinary(t *testing.T, binary string) uint32 {
	out, err := exec.Command(binary, "upgrade", "--describe").Output()
	if err != nil {
		return 0
	}

	var described struct{ FeatureLevel uint32 }
	if err := json.Unmarshal(out, &described); err != nil {
		t.Fatal(err)
	}
	return described.FeatureLevel
}

func (c *oldCluster) start(t *testing.T, binary, cluster string, managers, workers int) {
	if c.isFirstRelease() {
		// This build makes the image, in a cluster that the next one replaces.
		c.shop = newShopOfBinary(t, lab.Binary(t), cluster, 1, 0)
		c.buildApp()
		archive := filepath.Join(t.TempDir(), "app.tar")
		c.do(manager, "", "save", "-o", archive, "app:built")

		c.Lab = lab.NewOfRelease(t, binary, cluster, managers, workers)
		for node := range c.Nodes {
			c.do(node, "app:built", "load", "-i", archive)
		}
	} else {
		c.shop = newShopOfBinary(t, binary, cluster, managers, workers)
		c.buildApp()
	}

	c.deployUnchanged()
	c.createSite()
	c.objects = c.inventory(manager)
	if !c.isFirstRelease() {
		key := c.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
		publicKey := strings.Fields(key[strings.Index(key, "age1"):])[0]
		c.do(manager, "", "swarm", "backup", "--recovery-key", publicKey, "old.backup")
	}
}

// deployUnchanged runs the command that the release's users have in their scripts.
func (c *oldCluster) deployUnchanged() {
	c.t.Helper()
	c.Setenv("VERSION", "1")
	if c.isFirstRelease() {
		c.do(manager, "", "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", "compose.yaml", "shop")
		return
	}
	c.do(manager, "", "deploy", "--yes", "shop")
}

// inventory lists the cluster's objects, as the stock docker command line shows them.
func (s *shop) inventory(node int) []string {
	s.t.Helper()
	lists := []string{
		s.Must(node, "service", "ls", "--format", "service {{.ID}} {{.Name}} {{.Mode}} {{.Image}} {{.Ports}}"),
		s.Must(node, "secret", "ls", "--format", "secret {{.ID}} {{.Name}}"),
		s.Must(node, "network", "ls", "--filter", "scope=swarm", "--format", "network {{.ID}} {{.Name}}"),
	}
	return slices.Sorted(strings.SplitSeq(strings.Join(lists, "\n"), "\n"))
}

func (c *oldCluster) wantObjects(node int) {
	c.t.Helper()
	if now := c.inventory(node); !slices.Equal(now, c.objects) {
		c.t.Fatalf("the cluster has\n%s\nwant\n%s", strings.Join(now, "\n"), strings.Join(c.objects, "\n"))
	}
}

// wantSkipRefused has this build's "skein upgrade" print the way through the releases between, and plans the first step of that way.
func (c *oldCluster) wantSkipRefused() {
	if c.level >= api.MinLevel {
		return
	}
	c.Binary = lab.Binary(c.t)

	before := c.clusterVersion()
	out, err := c.try(manager, "upgrade", "--exec", "false", c.Binary)
	c.t.Logf("skein upgrade\n%s", out)
	if err == nil || !strings.Contains(out, " to "+api.PreviousRelease+" first") {
		c.t.Errorf("skein upgrade: %v, want it to name the way through %s", err, api.PreviousRelease)
	}
	if now := c.clusterVersion(); now != before {
		c.t.Errorf("the refused upgrade has changed the cluster from version %d to %d", before, now)
	}

	// A cluster that is too old for the last release too goes to 0.15.0 first, with that release's own client.
	next := lastRelease.binary(c.t)
	if c.level < api.MinLevel-1 {
		next = releaseOfLevel13.binary(c.t)
		c.Binary = next
	}
	c.do(manager, c.hostname(manager), "upgrade", "--plan", next)
}

func (s *shop) clusterVersion() uint64 {
	s.t.Helper()
	daemon, err := s.Nodes[manager].Client()
	s.must(err)
	defer daemon.Close()

	inspected, err := daemon.SwarmInspect(s.t.Context(), client.SwarmInspectOptions{})
	s.must(err)
	return inspected.Swarm.Version.Index
}

func (c *oldCluster) upgradeAllAtOnce() {
	c.Binary = lab.Binary(c.t)
	containers := c.allContainers()
	files := storedFiles
	if c.isFirstRelease() {
		files = []string{"/data/first", "/run/secrets/token"}
	}
	data := c.firsts(files...)
	if len(data) != formerStackReplicas {
		c.t.Fatalf("the release runs %v, want %d replicas", data, formerStackReplicas)
	}

	c.restartWith(c.Binary, c.Nodes...)
	c.awaitNodes()
	c.do(manager, atMinLevel, "swarm", "upgrade")
	c.wantObjects(manager)
	c.awaitSite(c.Nodes, sitePort)
	c.awaitVolumes()
	c.wantContainers(containers, "after the upgrade")

	c.deployUnchanged()
	c.wantContainers(containers, "after an unchanged deploy")

	// New tasks find the data, and the image.
	for node := range c.Nodes {
		c.do(node, "", "system", "prune", "--all", "--force")
	}
	c.do(manager, "", "swarm", "upgrade", "--finish")
	c.redeploy("2", data, files...)
}

// awaitVolumes waits until the cluster knows each copy of formerStack's volumes.
func (c *oldCluster) awaitVolumes() {
	// Releases with volume groups keep the three replicas on one node.
	splitNodes := strings.Fields(c.do(manager, "", "service", "ps", "--format", "{{.Node}}", "shop_split"))
	splitCopies := len(slices.Compact(slices.Sorted(slices.Values(splitNodes))))
	if splitCopies > 1 {
		c.poll("doctor finds the split volume", func() (bool, string) {
			out, err := c.try(manager, "doctor", "--offline")
			return err != nil && strings.Contains(out, fmt.Sprintf("each of %d nodes has a copy", splitCopies)), out
		})
	}

	copies := splitCopies + 3 // two more named volumes, and a bind
	if !c.isFirstRelease() {
		copies += formerStackReplicas // their anonymous volumes
	}
	c.until(manager, strings.Repeat("ready\n", copies), "volume", "ls", "--cluster", "--format", "{{.State}}")
}

// restoreBackup has all machines die, and restores the release's backup on a new one.
func (c *oldCluster) restoreBackup() {
	for _, n := range c.Nodes {
		c.must(c.Kill(n))
	}
	_, err := c.Spare(c.t.Context(), "manager")
	c.must(err)
	fresh := len(c.Nodes) - 1

	c.do(fresh, "restored", "swarm", "restore", "--recovery-key", "recovery.key", "old.backup")
	c.do(fresh, atMinLevel, "swarm", "upgrade")
	c.wantObjects(fresh)
}
