package volumeservice

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/volumes"
	"skein/agent/volumes/binds"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
)

// folderNode is a node with a project, whose folder "up" has the file "f".
type folderNode struct {
	*testing.T
	vs                   *Service
	state, project, path string
}

func newFolderNode(t *testing.T) *folderNode {
	n := &folderNode{T: t, state: t.TempDir(), project: t.TempDir()}
	n.path = filepath.Join(n.project, "up")
	n.restart()
	n.sh("mkdir -m 750 up; echo old >up/f")
	n.record("up")
	return n
}

func (n *folderNode) restart() {
	log := slog.New(slog.DiscardHandler)
	store, err := volumes.New(filepath.Join(n.state, "volumes"), log)
	n.must(err)
	store.DeleteLeft(n.Context())
	n.vs = New(Config{
		Store: store, Binds: binds.Open(filepath.Join(n.state, "binds.json"), log), BaselineDir: n.TempDir(),
		Containers: &containers.Table{}, Events: eventbus.New(), Logger: log,
	})
	n.Cleanup(n.vs.Close)
}

func (n *folderNode) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// record does what the claim of a task does.
func (n *folderNode) record(name string) binds.Bind {
	b, err := n.vs.cfg.Binds.Look(filepath.Join(n.project, name))
	n.must(err)
	return b
}

func (n *folderNode) sh(script string) string {
	n.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = n.project
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func (n *folderNode) want(script, want string) {
	n.Helper()
	if got := n.sh(script); got != want {
		n.Errorf("%s: got %q, want %q", script, got, want)
	}
}

func (n *folderNode) newData() io.Reader {
	return bytes.NewReader(archive(n.T, "mkdir new; echo new >new/f; tar c new"))
}

func (n *folderNode) restore(name string) error {
	_, err := n.vs.RestoreVolume(n.Context(), name, endpoint.RestoreOptions{Replace: true}, n.newData())
	return err
}

func (n *folderNode) switchIn(spare string) error {
	stamp := &volumepb.Stamp{Name: n.path, Id: "next", Generation: 2}
	_, err := (&disk{vs: n.vs}).Switch(&volumepb.Switch{Stamp: stamp, Spare: spare, Aside: n.path + ".aside"})
	return err
}

func (n *folderNode) send(to io.Writer) error {
	return n.vs.SendVolume(n.Context(), n.path, func(_ map[string]string, save func(io.Writer) error) (bool, error) { return true, save(to) })
}

func TestFolderSwitchIsFinishedAfterACrash(t *testing.T) {
	steps := []func(n *folderNode){
		func(n *folderNode) { n.must(n.vs.cfg.Binds.Stamp(n.path+".aside", "aside", 1)) },
		func(n *folderNode) { n.sh("mv up up.aside") },
		func(n *folderNode) { n.must(n.vs.cfg.Binds.Stamp(n.path, "next", 2)) },
		func(n *folderNode) { n.sh("mkdir up") }, // A container that binds the path starts.
		func(n *folderNode) { n.sh("mv -T up.spare up") },
	}
	for done := range len(steps) + 1 {
		n := newFolderNode(t)
		n.must(n.restore(n.path + ".spare"))
		for _, step := range steps[:done] {
			step(n)
		}
		n.restart()
		n.must(n.switchIn(n.path + ".spare"))
		if got := n.sh("cat up/f up.aside/f"); got != "new old" || n.record("up").ID != "next" {
			t.Errorf("after %d steps: files %q, record %+v", done, got, n.record("up"))
		}
	}
}

func TestWhatIsPutAsideKeepsItsStamp(t *testing.T) {
	for _, test := range []struct {
		name       string
		generation uint64
		keeps      bool
	}{
		{name: "the volume", generation: 3, keeps: true},
		{name: "a spare", generation: 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newFolderNode(t)
			n.must(n.vs.cfg.Binds.Stamp(n.path, "former", test.generation))
			n.must(n.switchIn(""))

			aside := n.record("up.aside")
			if keeps := aside.ID == "former"; keeps != test.keeps || aside.Generation != max(1, test.generation) {
				t.Errorf("it has the record %+v", aside)
			}
		})
	}
}

func TestResetFolderKeepsItsMode(t *testing.T) {
	n := newFolderNode(t)
	n.must(n.switchIn(""))
	n.want("ls -A; ls -A up; stat -c %a up; cat up.aside/f", "up up.aside 750 old")
}

func TestFolderMovesAwayAndBack(t *testing.T) {
	n := newFolderNode(t)
	if err := n.vs.ReceiveVolume(t.Context(), n.path, nil, n.newData()); !errdefs.IsConflict(err) {
		t.Errorf("a move onto the copy in use: %v", err)
	}
	var sent bytes.Buffer
	n.must(n.send(&sent))
	n.must(n.vs.ReceiveVolume(t.Context(), filepath.Join(n.project, "no/parents/up"), nil, &sent))
	n.want("cat up/f no/parents/up/f; stat -c %a no/parents/up", "old old 750")
	n.must(n.vs.ReceiveVolume(t.Context(), n.path, nil, n.newData()))
	n.want("cat up/f up.before-*/f", "new old")
	if !n.vs.IsUnpacked(n.path) {
		t.Error("the folder would get no edits of the project's files")
	}
}

func TestFoldersThatAreLeftAlone(t *testing.T) {
	for _, test := range []struct {
		name, script, otherBind string
		unrecorded, isSaved     bool
		// managersDecide is set if the node alone cannot refuse a transfer. The managers have it check the switch or the move.
		managersDecide bool
	}{
		{name: "checkout", script: "mkdir up/.git", isSaved: true},
		{name: "checkout inside", script: "mkdir -p up/themes/mine/.git", isSaved: true},
		{name: "bind inside", script: "mkdir up/db", otherBind: "up/db", isSaved: true, managersDecide: true},
		{name: "the owner's link", script: "mv up disk; ln -s disk up", isSaved: true},
		{name: "a task's link", script: "mv up disk; ln -s disk up", otherBind: "."},
		{name: "single file", script: "rm -r up; echo rows >up"},
		{name: "a stranger's files", unrecorded: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newFolderNode(t)
			n.sh(test.script)
			if test.otherBind != "" {
				n.record(test.otherBind)
			}
			if test.unrecorded {
				_, err := n.vs.cfg.Binds.Forget(n.path)
				n.must(err)
			}
			before := n.sh("find . | sort")
			results := map[string]error{
				"restore": n.restore(n.path),
				"check":   (&disk{vs: n.vs}).CheckSwitch(&volumepb.Switch{Stamp: &volumepb.Stamp{Name: n.path}}),
				"reset":   n.switchIn(""),
				"receive": n.vs.ReceiveVolume(t.Context(), n.path, nil, n.newData()),
			}
			if !test.managersDecide {
				results["restore as spare"] = n.restore(n.path + ".restored-20300101-000000")
				results["send"] = n.send(io.Discard)
			}
			for action, err := range results {
				if err == nil {
					t.Errorf("%s was not refused", action)
				}
			}
			n.want("find . | sort", before)
			if err := n.vs.SaveVolume(t.Context(), n.path, false, io.Discard); (err == nil) != test.isSaved {
				t.Errorf("backup: %v", err)
			}
		})
	}
}

func TestBackupOfACheckoutComesBackAfterALoss(t *testing.T) {
	n := newFolderNode(t)
	spare := n.path + ".restored-20300101-000000"
	n.sh("rm -r up")
	n.must(n.restore(spare))
	n.sh("mkdir " + spare + "/.git")

	n.must(n.switchIn(spare))
	n.want("ls -A up; cat up/f", ".git f new")
}

func TestStagedFolderGoesAtTheNextStart(t *testing.T) {
	n := newFolderNode(t)
	_, err := n.vs.storageOf(n.path).stage(volumes.Volume{Name: n.path}, func(dir string) error { return os.Mkdir(volumes.DataIn(dir), 0o755) })
	n.must(err)
	n.want("ls -A | wc -l", "2")
	n.restart()
	n.want("ls -A; cat up/f", "up old")
}
