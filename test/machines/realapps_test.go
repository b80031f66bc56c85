package machines

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

var selectedApps = flag.String("apps", "django,php,node,rabbitmq", "the apps that TestRealApps runs")

// realApp is a project in testdata. A POST stores a record, and a GET shows the edition of the code and all records.
type realApp struct {
	name   string
	images []baseImage
	scaled string // the service that gets a second replica
	// hasOnlyAssets says that its volumes hold only an image's files. They follow the image here, and under Compose a user deletes them.
	hasOnlyAssets bool
	// probes read what a user can tell about the app. The first one's URL also takes the records.
	probes []probe
}

const ownPage = "http://127.0.0.1:8000/"

var realApps = []realApp{
	{
		name:   "django",
		images: []baseImage{celeryImage, redisImage, nginxImage},
		scaled: "web",
		probes: []probe{
			{url: "http://$server:8001/", showsEdition: true, showsRecords: true},
			{service: "web", url: ownPage, showsEdition: true, showsRecords: true},
			{script: `curl -fsS -m 10 http://$server:8001/media/ | grep -o '"[^"]*"'`, showsRecords: true},
		},
	},
	{
		name:   "php",
		images: []baseImage{phpImage, nginxImage},
		scaled: "php",

		hasOnlyAssets: true,
		probes: []probe{
			{url: "http://$server:8002/", showsEdition: true, showsRecords: true},
			{url: "http://$server:8002/build/app.css"},
			{service: "php", script: "cat /var/www/build/app.css && ls /var/www/storage", showsRecords: true},
		},
	},
	{
		name:   "node",
		images: []baseImage{nodeImage},
		scaled: "web",
		probes: []probe{{service: "web", url: ownPage, showsEdition: true, showsRecords: true}},
	},
	{
		name:   "rabbitmq",
		images: []baseImage{rabbitMQImage, celeryImage},
		scaled: "web",
		probes: []probe{{service: "web", url: ownPage, showsEdition: true, showsRecords: true}},
	},
}

// appSteps happen in this order. After each, the apps are compared, store a record, and are compared again.
// Compose sits out the steps that it does not have, so those must change nothing that a user sees.
var appSteps = []struct {
	name string
	play func(*comparison)
}{
	{name: "deploy", play: (*comparison).deploy},
	{name: "edit", play: (*comparison).edit},
	{name: "scale", play: (*comparison).scale},
	{name: "machine-rm", play: (*comparison).removeMachine},
	{name: "power-cut", play: (*comparison).cutPower},
	{name: "restore", play: (*comparison).restoreAfterLoss},
}

// comparison runs the same apps under Compose on d, and under Skein on a, b and c. Skein's data starts on b, moves to c, and is lost there.
type comparison struct {
	*rig
	manager    *machine // a
	removed    *machine // b
	lost       *machine // c
	standalone *machine // d

	compose, skein *platform
	apps           []realApp // those that have not failed
	step           string
	want           expectation
}

// TestRealApps continues TestComposeIsTheOracle of test/data with real programs. It is here because "machine rm" needs SSH and systemd.
func TestRealApps(t *testing.T) {
	c := newComparison(t, selectApps(t))
	c.want = expectation{edition: "first edition", replicas: 1}

	for _, step := range appSteps {
		t.Logf("=== %s", step.name)
		c.step = step.name
		step.play(c)
		c.eachApp(c.compare)

		record := "written-after-" + step.name
		c.want.records = append(c.want.records, record)
		c.onBoth(func(p *platform, app realApp) error { return p.store(app, record) })
		c.eachApp(c.compare)
	}
}

func selectApps(t *testing.T) (apps []realApp) {
	for name := range strings.SplitSeq(*selectedApps, ",") {
		at := slices.IndexFunc(realApps, func(app realApp) bool { return app.name == name })
		if at < 0 {
			t.Fatalf("-apps: there is no app %q; choose from %s", name, flag.Lookup("apps").DefValue)
		}
		apps = append(apps, realApps[at])
	}
	return apps
}

// concurrently calls f for all items at once, and returns the results in their order.
func concurrently[T any](items []T, f func(T) error) []error {
	results := make([]error, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { results[i] = f(item) })
	}
	running.Wait()
	return results
}

// eachApp fails the test if f fails for an app. The other apps go on, so that one run shows the faults of all.
func (c *comparison) eachApp(f func(realApp) error) {
	var passed []realApp
	for i, err := range concurrently(c.apps, f) {
		app := c.apps[i]
		if err == nil {
			passed = append(passed, app)
			continue
		}
		status, _ := c.laptop.try(asAnn("skein status " + app.name + "; skein logs --tail 40 " + app.name))
		c.Errorf("%s fails at %s: %v\n%s", app.name, c.step, err, status)
	}

	c.apps = passed
	if len(passed) == 0 {
		c.FailNow()
	}
}

func (c *comparison) platforms() []*platform { return []*platform{c.compose, c.skein} }

func (c *comparison) onBoth(f func(*platform, realApp) error) {
	c.eachApp(func(app realApp) error {
		return errors.Join(concurrently(c.platforms(), func(p *platform) error { return f(p, app) })...)
	})
}

func (c *comparison) compare(app realApp) error {
	oracle, err := c.compose.observe(app, c.want)
	if err != nil {
		return err
	}
	got, err := c.skein.observe(app, c.want)
	if err != nil {
		return err
	}

	if !slices.Equal(got, oracle) {
		return fmt.Errorf("it shows %q; under Compose: %q", got, oracle)
	}
	c.Logf("%s shows on both: %q", app.name, got)
	return nil
}

// deploy puts everything on b, so that its removal concerns every app.
func (c *comparison) deploy() {
	c.ann("skein node update --availability pause a; skein node update --availability pause c", true)
	c.onBoth(func(p *platform, app realApp) error { return p.inProject(app, p.deployCommand) })
	c.ann("skein node update --availability active c", true)
}

func (c *comparison) edit() {
	c.want.edition = "second edition"
	c.onBoth(func(p *platform, app realApp) error {
		edit := "sed -i 's/first edition/second edition/' $(grep -ls 'first edition' *); "
		if p == c.compose && app.hasOnlyAssets {
			edit += "docker compose --progress quiet down --volumes; "
		}
		return p.inProject(app, edit+p.deployCommand)
	})
}

func (c *comparison) scale() {
	c.want.replicas = 2
	c.onBoth(func(p *platform, app realApp) error {
		return p.inProject(app, p.scaleCommand(app)+fmt.Sprint(c.want.replicas))
	})
}

func (c *comparison) removeMachine() {
	c.ann("skein machine rm -y b", true)
	c.removed.must("! command -v skein")
	c.removed.powerOff()
}

// cutPower lasts until the cluster has noticed it. Tasks could then start on a, which lacks their data.
func (c *comparison) cutPower() {
	c.ann("skein node update --availability active a", true)
	c.standalone.powerOff()
	c.standalone.powerOn()

	c.lost.powerOff()
	c.awaitState(c.lost, "down")
	c.lost.powerOn()
	c.awaitState(c.lost, "ready")
}

// restoreAfterLoss leaves two empty machines to choose from, so the restore must keep together what one task mounts.
func (c *comparison) restoreAfterLoss() {
	c.removed.reinstall()
	c.ann("skein machine add -y --managers 1 root@b", true)
	c.ann("skein backup run --all", true)

	// Compose never gets this record, so an app that goes on with its live data differs from it.
	c.eachApp(func(app realApp) error { return c.skein.store(app, "written-after-the-backup") })

	c.lost.powerOff()
	c.awaitState(c.lost, "down")
	c.eachApp(func(app realApp) error {
		return c.skein.inProject(app, "skein backup restore --yes --stack "+app.name)
	})
}

func (c *comparison) awaitState(m *machine, state string) {
	c.manager.await("skein node inspect --format '{{.Status.State}}' " + m.name + " | grep -x " + state)
}
