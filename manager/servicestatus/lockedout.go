package servicestatus

import (
	"fmt"

	"skein/manager/api/project"
	"skein/manager/store"
)

// This file is about slots whose database server waits for the directory of another: see volumes.LockedOut.

func (r *reading) noteLockedOut(t *store.Task, why string) {
	r.LockedOut++
	r.Detail = why
	r.LockedOutCause = &project.Cause{Service: r.svc.Name, Message: fmt.Sprintf("a task of service %s on node %s cannot start: %s", r.svc.Name, r.tx.Node(t.NodeID).GetHostname(), why)}
}

// ExcuseLockedOut takes the locked-out slots out of the verdict. Call it before Excuse.
func (s *Status) ExcuseLockedOut() {
	s.excusedLockedOut = s.LockedOut
	s.Excused = s.LockedOut
	if s.LockedOut > 0 && s.Failure == s.LockedOutCause {
		s.Failure = nil
		s.Done = s.NoNode == 0
	}
}
