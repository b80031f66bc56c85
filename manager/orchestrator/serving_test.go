package orchestrator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

// A story begins with the service web, of the image v1, on the nodes a and b. It is played in both update orders.
type story struct {
	name     string
	service  string
	commands string // of TestScripts, and "crashes WHAT", "unhealthy SLOT", "mended" and "wait"
	want     string // the images that stay up and healthy, and the state of the update
}

func TestUpdateBeginsWithBrokenSlots(t *testing.T) {
	const bad = "crashes v2; service web image=v2; wait"
	playStories(t, []story{
		{"between two crashes", "replicas=2", "crashes web.2; wait;" + bad, "v1 paused"},
		{"up for a moment", "replicas=2", "status web.2 failed; advance 7s agents; crashes web.2;" + bad, "v1 paused"},
		{"rejected", "replicas=2", "status web.2 failed; status web.2 rejected; crashes web.2;" + bad, "v1 paused"},
		{"just rolled back", "replicas=2", "status web.2 failed; service web image=v3 u.order=stop-first; agents; service web image=v1; agents; crashes web.2;" + bad, "v1 paused"},
		{"unhealthy", "replicas=2", "unhealthy 2; crashes v2; service web image=v2 u.order=stop-first; wait", "v1 paused"},
		{"given up", "replicas=2 restart=none", "status web.2 failed;" + bad, "v1 paused"},
		{"global", "global", "crashes web.b; wait;" + bad, "v1 paused"},
		{"its data is on a dead node", "replicas=2 volume=d{{.Task.Slot}}", "node a down; service web image=v2; wait", "v2 updating"},
	})
}

func TestRetryCostsNoFurtherReplica(t *testing.T) {
	const paused = "crashes v2; service web image=v2 u.order=stop-first; wait;"
	const convicted = "service web image=v2 u.order=stop-first; advance 3s agents; convict web;"
	playStories(t, []story{
		{"edits", "replicas=3", paused + "service web label=x; wait; service web u.delay=1s; wait", "v1 v1 paused"},
		{"an edit before the failure", "replicas=3", "crashes v2; service web image=v2 u.order=stop-first; agents; service web label=x; wait", "v1 v1 paused"},
		{"all at once", "replicas=3", paused + "service web u.parallelism=0; wait", "v1 v1 paused"},
		{"unchanged", "replicas=3", paused + "service web; wait; leader; service web; wait", "v1 v1 paused"},
		{"no history", "replicas=3", "history 0;" + paused + "service web; wait", "v1 v1 paused"},
		{"global", "global", paused + "service web label=x; wait", "v1 paused"},
		{"a host port", "global hostport=80", paused + "service web; wait; service web; wait", "v1 paused"},
		{"more replicas than nodes", "replicas=2 hostport=80", paused + "service web label=x; service web replicas=3; wait", "v1 paused"},
		{"the only replica", "replicas=1", paused + "service web label=x; wait", "paused"},
		{"only one slot fails", "replicas=4", "service web image=v2 u.order=stop-first; agents; crashes web.2; wait; service web u.parallelism=3; wait", "v1 v1 v2 paused"},
		{"the failure comes later", "replicas=3 u.monitor=30s", paused + "mended; service web label=x; advance 20s agents; crashes v2; wait", "v1 v1 paused"},
		{"the slot on trial loses its node", "replicas=2",
			"service web image=v2 u.order=stop-first; agents; agents; service web label=x; node a down; status web.2 ready; advance 1m; crashes v2; wait", "v1 paused"},
		{"the cause is gone", "replicas=3", paused + "mended; service web; wait", "v2 v2 v2 completed"},
		{"its attempts are used up", "replicas=2 attempts=1", paused + "mended; service web; wait", "v2 v2 completed"},
		{"forced after a retry", "replicas=2", paused + "service web; wait; mended; service web force=1; wait", "v2 v2 completed"},
		{"scaling resumes nothing", "replicas=2", paused + "mended; service web replicas=3; wait", "v1 v1 v2 paused"},
		{"HTTP errors, unchanged", "replicas=3", convicted + "service web; wait", "v1 v1 v2 paused"},
		{"HTTP errors, edited", "replicas=3", convicted + "service web label=x; wait", "v1 v1 v2 paused"},
	})
}

func TestLastGoodVersionStandsInForAMisfit(t *testing.T) {
	const misfit = "service web image=v2 mem=8G; wait;"
	const loss = "status web.1#1 failed; wait;"
	playStories(t, []story{
		{"all crash", "replicas=2", misfit + "status web.2#1 failed;" + loss, "v1 v1 updating"},
		{"a crash loop ends", "replicas=1", misfit + "crashes v1; wait; mended; wait", "v1 updating"},
		{"added replicas", "replicas=1", misfit + "service web replicas=3; wait", "v1 v1 v1 updating"},
		{"a node dies", "replicas=2", misfit + "node a down; wait", "v1 v1 updating"},
		{"a drain", "replicas=2", misfit + "node a drain; wait", "v1 v1 updating"},
		{"all nodes reboot", "replicas=1", misfit + "node b down; node a down; wait;" + loss + "node a ready; wait", "v1 updating"},
		{"a node arrives", "replicas=2", misfit + loss + "node c mem=64G; wait", "v2 v2 completed"},
		{"an edit", "replicas=1", misfit + "service web label=x; wait;" + loss, "v1 updating"},
		{"an edit while all are down", "replicas=1", misfit + "status web.1#1 failed; node b down; node a down; wait; service web label=x; node a ready; wait", "v1 updating"},
		{"another misfit", "replicas=1", misfit + "status web.1#1 failed; service web image=v3; wait", "v1 updating"},
		{"a volume", "replicas=1 volume=d", misfit + loss, "v1 updating"},
		{"room comes during the restart", "replicas=1 volume=d", misfit + "status web.1#1 failed; advance 5s; node a mem=64G; wait", "v2 completed"},
		{"a version between had the volume", "replicas=1 volume=d", "crashes v3; service web image=v3; wait;" + misfit, "updating"},
		{"the same without a history", "replicas=1 volume=d", "history 0; crashes v3; service web image=v3; wait;" + misfit, "updating"},
		{"no restart is wanted", "replicas=1 restart=none", misfit + loss, "updating"},
		{"killed to make room", "replicas=2 mem=400M constraint=node.id==a", "service web image=v2 mem=900M; wait; status web.2#1 failed;" + loss, "v2 completed"},
		{"global", "global", misfit + "status web.a#1 failed; node c mem=1G; wait", "v1 v1 v1 updating"},
		{"global, its only node reboots", "global constraint=node.id==a", misfit + "node a down; wait; node a ready; wait", "v1 updating"},
		{"global, its only node is drained", "global constraint=node.id==a", misfit + "node a drain; wait; node a active; wait", "v1 updating"},
		{"global, its only node is silent", "global constraint=node.id==a", misfit + "node a unknown; wait", "v1 updating"},
		{"global, written during a drain", "global constraint=node.id==a", "node a drain; wait;" + misfit + "node a active; wait", "v1 updating"},
		{"global, written during a reboot", "global constraint=node.id==a", "node a down;" + misfit + "status web.a#1 failed; node a ready; wait", "v1 updating"},
	})
}

func TestGlobalImageThatSuitsNoNode(t *testing.T) {
	const foreign = "service web image=v2 arch=arm64"
	playStories(t, []story{
		{"stops nothing", "global", foreign + "; wait", "v1 v1 updating"},
		{"with a host port", "global hostport=80", foreign + "; wait; status web.a#1 failed; wait", "v1 v1 updating"},
		{"a singleton stays one", "global constraint=node.id==a", foreign + " constraint=node.id==b; wait", "v1 updating"},
		{"only an excluded node suits", "global constraint=node.id!=c", "node c arch=arm64;" + foreign + "; wait", "v1 v1 updating"},
		{"a node arrives", "global", foreign + "; wait; node c arch=arm64; wait", "v2 completed"},
		{"parking is an order", "global", foreign + " constraint=node.id==none; wait", ""},
	})
}

func TestGlobalUpdateWatchesANodeThatComesBack(t *testing.T) {
	const lost = "status web.a#1 failed; node a down; wait;"
	playStories(t, []story{
		{"without a task", "global constraint=node.id==a", lost + "crashes v2; service web image=v2; wait; node a ready; wait", "paused"},
	})
}

func TestMountsArePreparedFirst(t *testing.T) {
	playStories(t, []story{
		{"one that is missing", "replicas=1", "service web volume=d; status web.1 rejected; wait", "v1 paused"},
		{"its node comes back", "replicas=1 constraint=node.id==a", "node a down; service web volume=d; wait; node a ready; status web.1 rejected; wait", "v1 paused"},
		{"with a host port", "global hostport=80", "service web volume=d; wait", "v1 v1 completed"},
	})
}

func playStories(t *testing.T, stories []story) {
	for _, story := range stories {
		for _, order := range []string{"stop-first", "start-first"} {
			t.Run(story.name+"/"+order, func(t *testing.T) {
				start := fmt.Sprintf("node a mem=1G; node b mem=1G; service web %s u.order=%s; agents; lineage", story.service, order)
				run := &storyRun{script: playCommands(t, nil, start)}
				for command := range strings.SplitSeq(strings.TrimSuffix(story.commands, ";"), ";") {
					run.step(strings.TrimSpace(command))
				}

				if got := run.outcome(); got != story.want {
					t.Errorf("got %q, want %q:\n%s", got, story.want, run.out.String())
				}
			})
		}
	}
}

type storyRun struct {
	*script
	crashing []string // images and slots
}

func (r *storyRun) step(command string) {
	switch verb, what, _ := strings.Cut(command, " "); verb {
	case "crashes":
		r.crashing = append(r.crashing, what)
	case "unhealthy":
		r.reportChecks(what, reason.Reason{Code: reason.CheckFails, Check: reason.CheckUnhealthy})
	case "mended":
		r.crashing = nil
	case "wait":
		for range 45 {
			r.tick()
		}
	default:
		r.play(command)
		r.diff()
	}
}

// tick is a second, at the end of which all that crashes has done so.
func (r *storyRun) tick() {
	r.oneAgentStep()
	r.play("advance 1s")

	writers := 0
	for _, t := range r.tasks() {
		if t.State != api.TaskRunning {
			continue
		}
		if t.Slot == 1 && len(r.specs["web"].TaskTemplate.ContainerSpec.Mounts) > 0 {
			writers++
		}

		slot, _, _ := strings.Cut(r.name(t), "#")
		if slices.Contains(r.crashing, slot) || slices.Contains(r.crashing, r.image(t)) {
			r.report(t, api.TaskFailed, "")
		}
	}
	if writers > 1 {
		r.t.Fatalf("two tasks have the volume:\n%s", r.out.String())
	}
	r.settle()
}

func (r *storyRun) image(t *store.Task) (image string) {
	r.view(func(tx store.ReadTx) { image = imageOf(tx.Service(t.ServiceID).Revs[t.Revision]) })
	return image
}

func (r *storyRun) outcome() string {
	var words []string
	for _, t := range r.tasks() {
		if t.State == api.TaskRunning && !Unhealthy(t.Status) && r.nodes[t.NodeID].Status.State != "down" {
			words = append(words, r.image(t))
		}
	}
	slices.Sort(words)
	return strings.Join(append(words, r.state("web")), " ")
}

func TestMisfitDelaysNoDrain(t *testing.T) {
	sc := playCommands(t, nil, "node a mem=1G; node b mem=1G; service web replicas=2; agents; service web mem=8G; node b drain; advance 3s agents")

	if moved := sc.count("web", func(task *store.Task) bool { return running(task) && task.NodeID == "a" }); moved != 2 {
		t.Errorf("%d of 2 tasks run on the node that is left:\n%s", moved, sc.out.String())
	}
}

func TestGlobalUpdateEndsWithoutAServingTask(t *testing.T) {
	const hasRunOnce = "status web.a complete; status web.b complete;"
	playStories(t, []story{
		{"all nodes are drained", "global", "service web image=v2; node a drain; node b drain; wait", "completed"},
		{"it runs once, and a node is down", "global restart=none", hasRunOnce + "node b down; service web image=v2; agents; status web.a complete; wait", "completed"},
	})
}
