package volumes_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/volumes"
)

// oldStack is a stack that a release before 0.10.0 has deployed. Its service db has written to an anonymous volume on node a.
type oldStack struct {
	blog
	newest string                     // of its tasks
	disks  map[string]*volumepb.Found // the anonymous volume, by node
}

// restartOn ends the task, and starts the next one. That has the node's anonymous volume if its image declares one.
func (s *oldStack) restartOn(node string, hasVolume bool) {
	if s.newest != "" {
		s.reach(s.newest, api.TaskFailed)
	}
	s.play("later")
	for _, data := range s.disks {
		data.Tasks = nil
	}

	if !hasVolume {
		s.newest = s.run("db", node)
		return
	}
	if s.disks[node] == nil {
		s.disks[node] = anonymousAt("/data")
		s.disks[node].Id = node
	}

	// Those releases let a task start on any node. A report records it as their claim did, which today would be refused.
	s.newest = s.assign("db", node)
	s.disks[node].Tasks = []string{s.newest}
	s.reach(s.newest, api.TaskRunning)
	s.lists(node, s.disks[node])
}

func (s *oldStack) updateTo(image string) {
	next := blogService("db")
	next.TaskTemplate.ContainerSpec.Image = image
	s.put(next)
}

func TestTheAnonymousVolumeOfAnOldStack(t *testing.T) {
	update := func(s *oldStack) {
		s.updateTo("next")
		s.restartOn("a", true)
	}
	dropVolume := func(s *oldStack) {
		s.updateTo("without-volume")
		s.restartOn("a", false)
	}
	failOver := func(s *oldStack) { s.restartOn("b", true) }

	for _, test := range []struct {
		name     string
		history  func(*oldStack) // before the upgrade
		isSilent bool            // no node reports to the new leader
		want     string          // the node that the next task waits for
	}{
		{name: "it is in use", history: update, want: "a"},
		{name: "it is in use on a node that has not reported yet", history: update, isSilent: true, want: "a"},
		{name: "its task has just crashed", want: "a", history: func(s *oldStack) {
			update(s)
			s.reach(s.newest, api.TaskFailed)
			s.disks["a"].Tasks = nil
		}},
		{name: "an earlier failover has left a copy behind", history: failOver, want: "b"},
		{name: "the same, before the nodes report", history: failOver, isSilent: true, want: "b"},
		{name: "the image has dropped it", history: dropVolume},
		{name: "the image has dropped it, and tasks have restarted since", history: func(s *oldStack) {
			dropVolume(s)
			s.restartOn("a", false)
		}},
		{name: "the image has dropped it, and the task has left a dead node", isSilent: true, history: func(s *oldStack) {
			dropVolume(s)
			s.restartOn("b", false)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := &oldStack{blog: newBlog(t), disks: map[string]*volumepb.Found{}}
			s.put(blogService("db"))
			s.restartOn("a", true)
			test.history(s)
			s.removeFromRecords("LastUse", "Written", "HeldSingle")

			s.elect()
			if !test.isSilent {
				for node, data := range s.disks {
					s.lists(node, data)
				}
			}

			if s.task(s.newest).Desired != api.TaskRunning {
				t.Error("the upgrade has stopped the task")
			}
			s.play("down a; down b")
			s.wantNext("db", test.want)
		})
	}
}

func TestTheSuccessorOfAnOldAnonymousVolumeHoldsItsTask(t *testing.T) {
	s := &oldStack{blog: newBlog(t), disks: map[string]*volumepb.Found{}}
	s.put(blogService("db"))
	s.restartOn("a", true)
	s.removeFromRecords("LastUse")
	s.play("down a")

	restored := anonymousAt("/data")
	s.lists("b", restored)
	s.change(func(k *volumes.Catalog) error {
		_, err := k.Adopt(volume.Request{Name: restored.Name, Node: "b"}, s.now)
		return err
	})
	s.lists("b", restored)

	s.play("down b")
	s.wantNext("db", "b")
}
