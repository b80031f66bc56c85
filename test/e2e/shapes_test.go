package e2e

import (
	"cmp"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sync/errgroup"

	"skein/test/lib/lab"
)

const (
	shapesCluster = "eshp"
	// casesAtOnce is more than t.Parallel would run on a small machine: the cases mostly wait.
	casesAtOnce = 8

	onSecondNode = "node.hostname==" + shapesCluster + "-n2"
	onThirdNode  = "node.hostname==" + shapesCluster + "-n3"
	onNoNode     = "node.role==manger"
)

var (
	replicatedShape = appShape{name: "replicated", tasks: 2, startsFirst: true}
	globalShape     = appShape{name: "global", mode: "global", tasks: 3, startsFirst: true}
	volumeShape     = appShape{name: "volume", tasks: 1, volume: true, constraint: onSecondNode}
	jobShape        = appShape{name: "job", mode: "replicated-job", tasks: 1}

	// No node has room for a new task of these two until an old one has ended.
	hostPortShape = appShape{name: "host port", mode: "global", tasks: 3, hostPort: true}
	limitedShape  = appShape{name: "limit per node", tasks: 2, onePerNode: true, constraint: "node.hostname!=" + shapesCluster + "-n3"}
)

// updateCase is a subtest with an app of its own.
type updateCase struct {
	name  string
	shape appShape
	play  func(*shapedApp)
}

// TestUpdatesOfEveryShape makes each change to each shape of service. The commands take turns, so each meets every shape and every change.
func TestUpdatesOfEveryShape(t *testing.T) {
	l := lab.New(t, shapesCluster, 1, 2)
	l.AddImage("crashing", runtime.GOARCH, "EXIT_CODE=invalid")
	l.AddImage("foreign", "s390x")
	folder := t.TempDir()

	shapes := []appShape{replicatedShape, globalShape, hostPortShape, limitedShape, volumeShape, jobShape}
	commands := []updateCommand{skeinDeploy, dockerUpdate, skeinUpdate, dockerDeploy}
	changes := []struct {
		name     string
		settings appSettings
		want     func(*shapedApp, updateCommand, appSettings)
	}{
		{name: "good image", settings: appSettings{tag: "v2"}, want: replacesAllTasks},
		{name: "bad image", settings: appSettings{tag: "crashing"}, want: failsAtFirstTask},
		{name: "port", settings: appSettings{target: 3000}, want: replacesAllTasks},
		{name: "mistyped constraint", settings: appSettings{constraint: onNoNode}, want: matchesNoNode},
		{name: "constraint", settings: appSettings{constraint: "node.role==worker"}, want: leavesTheManager},
		{name: "reservation", settings: appSettings{memory: "8M"}, want: replacesAllTasks},
		{name: "platform", settings: appSettings{tag: "foreign"}, want: waitsForANode},
		{name: "huge reservation", settings: appSettings{memory: "9000G"}, want: waitsForANode},
		{name: "mount", settings: appSettings{bind: folder}, want: replacesAllTasks},
		{name: "mistyped bind", settings: appSettings{bind: filepath.Join(folder, "typo")}, want: failsAtFirstTask},
		{name: "label", settings: appSettings{label: "blue"}, want: keepsAllTasks},
		{name: "nothing", want: keepsAllTasks},
	}

	cases := append(recoveryCases(), placementCases()...)
	for row, change := range changes {
		for column, shape := range shapes {
			command := commands[(row+column)%len(commands)]
			cases = append(cases, updateCase{
				name:  fmt.Sprintf("%s: %s by %s", shape.name, change.name, command),
				shape: shape,
				play:  func(a *shapedApp) { change.want(a, command, change.settings) },
			})
		}
	}
	playUpdates(t, l, cases)
}

func playUpdates(t *testing.T, l *lab.Lab, cases []updateCase) {
	var group errgroup.Group
	group.SetLimit(casesAtOnce)
	for _, c := range cases {
		group.Go(func() error {
			t.Run(c.name, func(t *testing.T) { c.play(newShapedApp(t, l, c.shape)) })
			return nil
		})
	}
	noError(t, group.Wait())
}

func replacesAllTasks(a *shapedApp, command updateCommand, change appSettings) {
	old := a.establish(command)
	if a.shape.startsFirst {
		a.wantNoFailedRequest()
	}
	a.change(0, command, change)

	if a.shape.isJob() {
		newCompletion(a, old)
		return
	}
	if now := a.staying(); len(now)-countShared(now, old) != a.shape.tasks {
		a.t.Errorf("the command ended with %d tasks running, %d of them old", len(now), countShared(now, old))
	}
	a.awaitEnd(old)
	a.awaitServing(a.shape.tasks, cmp.Or(change.tag, "v1"))
}

// newCompletion returns the task by which a job has completed again.
func newCompletion(a *shapedApp, old []swarm.Task) swarm.Task {
	for _, t := range a.tasksIn(swarm.TaskStateComplete) {
		if countShared([]swarm.Task{t}, old) == 0 {
			return t
		}
	}
	a.t.Fatal("the command succeeded, but the job has not completed again")
	return swarm.Task{}
}

func keepsAllTasks(a *shapedApp, command updateCommand, change appSettings) {
	old := a.establish(command)
	a.change(0, command, change)

	isWritten := command != skeinDeploy || change != appSettings{}
	switch {
	case !a.shape.isJob():
		stillServe(a, old)
	case isWritten:
		newCompletion(a, old)
	case countShared(a.tasksIn(swarm.TaskStateComplete), old) != len(a.tasksIn(swarm.TaskStateComplete)):
		a.t.Error("the unchanged job has run again")
	}
}

func stillServe(a *shapedApp, old []swarm.Task) {
	a.t.Helper()
	if kept := countShared(a.staying(), old); kept != len(old) {
		a.t.Fatalf("%d of %d old tasks are left", kept, len(old))
	}
	a.awaitServing(len(old), "v1")
}

func leavesTheManager(a *shapedApp, command updateCommand, change appSettings) {
	old := a.establish(command)
	if a.shape.startsFirst {
		a.wantNoFailedRequest()
	}
	a.change(0, command, change)

	var tasks []swarm.Task
	if workers := len(a.Nodes) - 1; a.shape.isJob() {
		tasks = []swarm.Task{newCompletion(a, old)}
	} else {
		tasks = a.awaitServing(min(a.shape.tasks, workers), "v1")
	}
	for _, t := range tasks {
		if a.node(t.NodeID).Spec.Role != swarm.NodeRoleWorker {
			a.t.Errorf("task %s is on the manager", t.ID)
		}
	}
}

// failureCode is 2 for a rollback. Docker's client has only 1, and a job that is updated by hand is not rolled back.
func failureCode(a *shapedApp, command updateCommand) int {
	if command == skeinDeploy || command == skeinUpdate && !a.shape.isJob() {
		return 2
	}
	return 1
}

func failsAtFirstTask(a *shapedApp, command updateCommand, change appSettings) {
	old := a.establish(command)
	if a.shape.isJob() && command.isDockers() { // That client waits for ever for a job that has failed.
		a.change(0, command, change, "--detach")
		a.Eventually(lab.Patience, "the job fails", func() (bool, string) {
			return len(a.tasksIn(swarm.TaskStateFailed, swarm.TaskStateRejected)) > 0, "no task has"
		})
		return
	}
	a.change(failureCode(a, command), command, change)

	hasRoomForBoth := !a.shape.hostPort && !a.shape.onePerNode
	failsInPreparation := change.bind != "" && hasRoomForBoth
	switch {
	case a.shape.isJob():
	case a.shape.startsFirst || failsInPreparation:
		stillServe(a, old)
	default:
		if kept := countShared(a.staying(), old); kept < len(old)-1 {
			a.t.Errorf("%d of %d old tasks are left", kept, len(old))
		}
		a.awaitServing(len(old), "v1")
	}
}

func waitsForANode(a *shapedApp, command updateCommand, change appSettings) {
	old := a.establish(command)
	if command == skeinDeploy {
		wantText(a, a.change(1, command, change, "--strict"), "does not fit")
		a.run(1, "skein plan -f "+a.writeFile()+" "+a.stack)
		a.change(2, command, change, "--timeout", "10s")
	} else {
		a.change(0, command, change, "--detach")
		a.awaitMisfit()
		wantText(a, a.run(1, "skein why "+a.service), "no suitable node")
	}

	if !a.shape.isJob() {
		stillServe(a, old)
	}
}

// matchesNoNode parks a global service, except by "skein deploy". Any other waits.
func matchesNoNode(a *shapedApp, command updateCommand, change appSettings) {
	if !a.shape.isGlobal() {
		waitsForANode(a, command, change)
		return
	}

	old := a.establish(command)
	if command != skeinDeploy {
		a.change(0, command, change, "--detach")
		a.awaitEnd(old)
		return
	}

	wantText(a, a.change(1, command, change), "skein service update")
	a.run(1, "skein plan -f "+a.writeFile()+" "+a.stack)
	stillServe(a, old)

	a.run(0, "skein stack deploy --strict --detach=false -c "+a.writeFile()+" "+a.stack)
	a.awaitEnd(old)
}

func wantText(a *shapedApp, output, text string) {
	a.t.Helper()
	if !strings.Contains(output, text) {
		a.t.Errorf("want %q in:\n%s", text, output)
	}
}
