package volumeservice

import (
	"bytes"
	"io"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
)

// newNestedNode also has the bind "up/media".
func newNestedNode(t *testing.T) *folderNode {
	n := newFolderNode(t)
	n.sh("mkdir up/media; echo old >up/media/f")
	n.record("up/media")
	return n
}

func (n *folderNode) nestedOrder(spare string) *volumepb.Switch {
	return &volumepb.Switch{
		Stamp: &volumepb.Stamp{Name: n.path, Id: "next", Generation: 2},
		Inner: []*volumepb.Stamp{{Name: n.path + "/media", Id: "inner", Generation: 2}},
		Spare: spare,
		Aside: n.path + ".aside",
	}
}

func TestNestedSwitchIsFinishedAfterACrash(t *testing.T) {
	steps := []struct {
		name string
		do   func(n *folderNode)
	}{
		{name: "written since the backup", do: func(n *folderNode) { n.sh("echo later >up/media/f") }},
		{name: "put aside", do: func(n *folderNode) { n.sh("mv up up.aside") }},
		{name: "inner stamped", do: func(n *folderNode) { n.must(n.vs.stampInner(n.nestedOrder("").Inner, true)) }},
		{name: "outer stamped", do: func(n *folderNode) { n.must(n.vs.cfg.Binds.Stamp(n.path, "next", 2)) }},
		{name: "renamed", do: func(n *folderNode) { n.sh("mv up.spare up") }},
	}
	for last, step := range steps {
		t.Run(step.name, func(t *testing.T) {
			n := newNestedNode(t)
			var saved bytes.Buffer
			n.must(n.vs.SaveVolume(t.Context(), n.path, false, &saved))
			_, err := n.vs.RestoreVolume(t.Context(), n.path+".spare", endpoint.RestoreOptions{}, &saved)
			n.must(err)
			for _, done := range steps[:last+1] {
				done.do(n)
			}

			n.restart()
			_, err = (&disk{vs: n.vs}).Switch(n.nestedOrder(n.path + ".spare"))
			n.must(err)

			n.want("cat up/media/f up.aside/media/f", "old later")
			if inner := n.record("up/media"); inner.ID != "inner" || !inner.Unpacked {
				t.Errorf("the inner folder has the record %+v", inner)
			}
		})
	}
}

func TestWhatMayBeInsideAFolder(t *testing.T) {
	for _, test := range []struct {
		name, script, bind string
		refused            bool
	}{
		{name: "a bind that the managers have not named", script: "mkdir up/db", bind: "up/db", refused: true},
		{name: "a link in the inner folder's place", script: "mv up/media disk; ln -s ../disk up/media", bind: "up/media", refused: true},
		{name: "a spare of the inner folder", script: "mkdir up/media.before-20300101-000000", bind: "up/media.before-20300101-000000"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNestedNode(t)
			n.sh(test.script)
			n.record(test.bind)

			d := &disk{vs: n.vs}
			checked := d.CheckSwitch(n.nestedOrder(""))
			_, switched := d.Switch(n.nestedOrder(""))
			if errdefs.IsConflict(checked) != test.refused || (switched != nil) != test.refused {
				t.Errorf("check: %v; switch: %v", checked, switched)
			}
			if test.refused {
				n.want("cat up/f up/media/f", "old old")
			}
		})
	}
}

func TestNestedFolderMovesAwayAndBack(t *testing.T) {
	n := newNestedNode(t)
	var sent bytes.Buffer
	var labels map[string]string
	n.must(n.vs.SendVolume(t.Context(), n.path, func(given map[string]string, save func(io.Writer) error) (bool, error) {
		labels = given
		return true, save(&sent)
	}))
	left := n.record("up/media")

	n.must(n.vs.ReceiveVolume(t.Context(), n.path, labels, &sent))
	n.want("cat up/media/f up.before-*/media/f", "old old")
	if arrived := n.record("up/media"); left.Generation != 0 || arrived.Generation != 0 || arrived.ID == left.ID {
		t.Errorf("want two different spares, got %+v and %+v", left, arrived)
	}
}
