package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// settle waits until everything works and nothing is in progress, and returns the services as they are then. It repairs nothing.
func (r *rolloutRound) settle(ctx context.Context) (map[string]rules.Service, error) {
	since := time.Now()
	var services map[string]rules.Service
	err := eventually(ctx, patience, func() error {
		nodes, err := r.allReady(ctx)
		if err != nil {
			return err
		}
		services, err = r.steadyServices(ctx, nodes)
		if err != nil {
			return err
		}
		if err := r.checkDatabase(ctx, since); err != nil {
			return err
		}
		if err := r.collectAnswers(ctx, services); err != nil {
			return err
		}
		return r.checkSameTasks(ctx, nodes, services)
	})
	if err != nil {
		return nil, fmt.Errorf("after %v: %w", patience, err)
	}
	r.note("the cluster has settled")
	return services, nil
}

// checkSameTasks lists the tasks again. After a short loss of power the managers list dead tasks as running until their node has reported,
// and the next round would be blamed for their end.
func (r *rolloutRound) checkSameTasks(ctx context.Context, nodes map[string]*dev.Node, earlier map[string]rules.Service) error {
	services, err := r.steadyServices(ctx, nodes)
	if err != nil {
		return err
	}
	for name, service := range services {
		for _, task := range earlier[name].Tasks {
			if !slices.Contains(service.Tasks, task) {
				return fmt.Errorf("task %s of %s has ended meanwhile", task.ID, name)
			}
		}
	}
	return nil
}

// steadyServices returns the replicated services, or an error if one of them is still changing.
func (r *rolloutRound) steadyServices(ctx context.Context, nodes map[string]*dev.Node) (map[string]rules.Service, error) {
	var services client.ServiceListResult
	var tasks client.TaskListResult
	err := r.call(ctx, r.console, func(ctx context.Context, api *client.Client) (err error) {
		services, err = api.ServiceList(ctx, client.ServiceListOptions{})
		if err == nil {
			tasks, err = api.TaskList(ctx, client.TaskListOptions{})
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	steady := map[string]rules.Service{}
	for _, service := range services.Items {
		if service.Spec.Mode.Replicated == nil {
			continue
		}
		name := service.Spec.Name
		running, err := steadyTasks(service, tasks.Items, nodes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if name == teamService {
			continue // checkTeamApp judges it.
		}
		steady[name] = rules.Service{Tasks: running, Pinned: name == pinnedService}
	}
	return steady, nil
}

func steadyTasks(service swarm.Service, tasks []swarm.Task, nodes map[string]*dev.Node) ([]rules.Task, error) {
	if update := service.UpdateStatus; update != nil {
		if update.State != swarm.UpdateStateCompleted && update.State != swarm.UpdateStateRollbackCompleted {
			return nil, fmt.Errorf("its update is in the state %q: %s", update.State, update.Message)
		}
	}
	var running []rules.Task
	for _, task := range tasks {
		if task.ServiceID != service.ID {
			continue
		}
		runs := task.Status.State == swarm.TaskStateRunning
		shouldRun := task.DesiredState == swarm.TaskStateRunning
		if runs != shouldRun {
			return nil, fmt.Errorf("task %s is %s instead of %s %s", task.ID, task.Status.State, task.DesiredState, task.Status.Err)
		}
		if runs {
			running = append(running, rules.Task{ID: task.ID, Node: nodes[task.NodeID].Name, Version: versionOf(task)})
		}
	}
	if wanted := int(*service.Spec.Mode.Replicated.Replicas); len(running) != wanted {
		return nil, fmt.Errorf("%d tasks run instead of %d", len(running), wanted)
	}
	slices.SortFunc(running, func(a, b rules.Task) int { return strings.Compare(a.Node+a.ID, b.Node+b.ID) })
	return running, nil
}

func versionOf(task swarm.Task) string {
	for _, variable := range task.Spec.ContainerSpec.Env {
		if version, found := strings.CutPrefix(variable, "VERSION="); found {
			return version
		}
	}
	return ""
}

// collectAnswers adds to the services what they answer at every entrance of every node.
func (r *rolloutRound) collectAnswers(ctx context.Context, services map[string]rules.Service) error {
	for _, e := range entrances {
		service := services[e.service]
		for _, node := range slices.Repeat(r.Nodes, len(service.Tasks)) {
			request := r.visit(ctx, node, e)
			if request.Answer.Version == "" {
				return fmt.Errorf("no task answers %s through %s: %s", e.url, node.Name, request.Failure)
			}
			service.Answers = append(service.Answers, request.Answer)
		}
		services[e.service] = service
	}
	return nil
}

// countRunning counts the running tasks that pass a filter, whether or not they were told to stop.
func (r *rolloutRound) countRunning(ctx context.Context, filter, value string) (running int, err error) {
	err = r.call(ctx, r.console, func(ctx context.Context, api *client.Client) error {
		tasks, err := api.TaskList(ctx, client.TaskListOptions{Filters: make(client.Filters).Add(filter, value)})
		for _, task := range tasks.Items {
			if task.Status.State == swarm.TaskStateRunning {
				running++
			}
		}
		return err
	})
	return running, err
}

// watchNodes records the nodes that are marked down until ctx ends. An overloaded machine causes such faults beside the planned one.
func (r *rolloutRound) watchNodes(ctx context.Context) {
	filters := make(client.Filters).Add("type", string(events.NodeEventType))
	for ctx.Err() == nil {
		// The stream ends at the time limit of a call, and is opened again.
		_ = r.call(ctx, r.console, func(ctx context.Context, api *client.Client) error {
			stream := api.Events(ctx, client.EventsListOptions{Filters: filters})
			for {
				select {
				case message := <-stream.Messages:
					r.recordNodeEvent(message.Actor.Attributes)
				case err := <-stream.Err:
					return err
				}
			}
		})
		backoff.Sleep(ctx, pollStep)
	}
}

func (r *rolloutRound) recordNodeEvent(attributes map[string]string) {
	node := r.byHost(attributes["name"])
	state := swarm.NodeState(attributes["state.new"])
	if node == nil || state == "" {
		return
	}
	r.note("%s is marked %s", node.Name, state)
	if state == swarm.NodeStateDown {
		r.record(func(seen *rules.Round) { seen.Disturbed[node.Name] = true })
	}
}
