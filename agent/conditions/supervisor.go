package conditions

import (
	"context"
	"time"

	"skein/manager/api"
)

// supervisorPatience is how long the supervisor may take for a question that needs neither disk nor containers.
const supervisorPatience = 9 * time.Second

// Supervisor checks that ping returns in time. An error counts as an answer, because the daemon replaces a supervisor that has died.
func Supervisor(ping func(context.Context) error) Check {
	question := attempt{operation: ping}
	return func(ctx context.Context) *api.NodeCondition {
		if answered, _ := question.poll(ctx); answered || question.waited < supervisorPatience {
			return nil
		}
		return &api.NodeCondition{Kind: api.NodeCondition_SUPERVISOR_STALLED, Detail: "its supervisor does not answer"}
	}
}
