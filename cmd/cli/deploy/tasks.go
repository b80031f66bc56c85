package deploy

import (
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// taskPoll is how often a command that waits for tasks to end asks again. Docker's API has no events for tasks.
const taskPoll = 200 * time.Millisecond

func tasksPath(filter string, values ...string) string {
	filters, _ := json.Marshal(map[string][]string{filter: values}) // strings always encode
	return "/tasks?filters=" + url.QueryEscape(string(filters))
}

// liveTasks lists the tasks that match one filter, have been given to a node, and have not ended.
func (r *run) liveTasks(filter string, values ...string) (live []swarm.Task, _ error) {
	var tasks []swarm.Task
	err := r.read(http.MethodGet, tasksPath(filter, values...), nil, &tasks)
	for _, t := range tasks {
		switch t.Status.State {
		case swarm.TaskStateAssigned, swarm.TaskStateAccepted, swarm.TaskStatePreparing, swarm.TaskStateReady, swarm.TaskStateStarting, swarm.TaskStateRunning:
			live = append(live, t)
		}
	}
	return live, err
}
