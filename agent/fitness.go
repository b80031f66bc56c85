package agent

import (
	"context"
	"errors"
	"time"

	"skein/manager/api"
)

// explainBound is how long the report of a failure waits for the node's checks.
const explainBound = 2 * time.Second

// ConditionSource says what is wrong with this node. conditions.Monitor is one.
type ConditionSource interface {
	// Watch returns the conditions, and a channel that is closed when they change.
	Watch() (api.Conditions, <-chan struct{})
	// Refresh checks the node now.
	Refresh(context.Context)
}

func (a *Agent) watchConditions() (api.Conditions, <-chan struct{}) {
	if a.cfg.Conditions == nil {
		return nil, nil
	}
	return a.cfg.Conditions.Watch()
}

// checkAfterFailure checks the node before a task's failure is reported. A task often notices a full or dead disk before the next regular
// check does, and the leader would then blame its version.
func (a *Agent) checkAfterFailure(r *api.TaskReport) {
	state := api.TaskState(r.State)
	if a.cfg.Conditions == nil || state != api.TaskFailed && state != api.TaskRejected {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), explainBound)
	defer cancel()
	a.cfg.Conditions.Refresh(ctx)
}

var errHungDisk = errors.New("this node's disk hangs, and the lease of a volume has ended because of that")

// mustFallSilent reports whether the node has to let itself be marked down. Its hung disk has cost a volume its writer, and it can
// neither report that nor start another. As long as it seemed ready, the volume would not fail over.
func (a *Agent) mustFallSilent() bool {
	conditions, _ := a.watchConditions()
	return conditions.Has(api.NodeCondition_DISK_STALLED) && a.cfg.LeaseStuck != nil && a.cfg.LeaseStuck()
}

// conditionSender keeps the leader of one session up to date.
type conditionSender struct {
	agent   *Agent
	sent    api.Conditions
	changed <-chan struct{}
}

func (s *conditionSender) sendIfChanged(stream sessionStream) error {
	current, changed := s.agent.watchConditions()
	s.changed = changed
	if current.Equal(s.sent) {
		return nil
	}
	s.sent = current
	return stream.Send(&api.AgentMessage{Kind: &api.AgentMessage_Conditions{Conditions: &api.NodeConditions{List: current}}})
}
