package volumesync

import (
	"errors"

	"skein/agent/task"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Unmounted is the error of Disk.Find for a path whose disk or share is not mounted. The node holds the task by itself, since the cluster
// has no record of shares.
type Unmounted struct {
	task.Waiting
	// Accept has the node use the path without that file system.
	Accept func() error
}

func (u Unmounted) Unwrap() error { return u.Waiting }

// lookFor has the disk find the data that a person has named. A failed precondition tells the manager that it is not mounted.
func (s *Syncer) lookFor(r *volumepb.RefreshRequest) error {
	_, err := s.disk.Find(r.Name)
	unmounted, isUnmounted := errors.AsType[Unmounted](err)
	if !isUnmounted {
		return err
	}
	if !r.OnRoot {
		return errkind.Precondition("%s", unmounted.Error())
	}
	if err := unmounted.Accept(); err != nil {
		return err
	}
	_, err = s.disk.Find(r.Name)
	return err
}
