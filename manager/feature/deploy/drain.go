package deploy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/volumes"
)

// planDrain answers where the tasks of a node would go if it were drained. It changes nothing.
func (s *server) planDrain(ctx context.Context, r feature.Request) (project.Plan, error) {
	select {
	case s.planning <- struct{}{}:
		defer func() { <-s.planning }()
	case <-ctx.Done():
		return project.Plan{}, ctx.Err()
	}
	cluster, err := forecast.Copy(s.Store, time.Now())
	if err != nil {
		return project.Plan{}, err
	}
	ids, before := map[string]string{}, map[string]forecast.Tasks{} // by name; by id
	var staying []volume.Planned
	var sets []memberset.Set
	var nodeID string
	_, err = cluster.Update(ctx, func(tx store.WriteTx) error {
		node, err := tx.FindNode(r.Ref)
		if err != nil {
			return err
		}
		for _, t := range tx.TasksByNode(node.Id) {
			if svc := tx.Service(t.ServiceID); svc != nil && before[svc.Id] == nil {
				ids[svc.Name], before[svc.Id] = svc.Id, forecast.TasksOf(tx, svc.Id)
			}
		}
		staying = volumes.Open(tx, nil).Drained(node)
		sets = orchestrator.MemberSets(tx, time.Now())
		nodeID = node.Id
		node = proto.CloneOf(node)
		node.Availability = string(swarm.NodeAvailabilityDrain)
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
		return nil
	})
	if err != nil {
		return project.Plan{}, err
	}
	plan := project.Plan{Changes: []project.Change{}, Volumes: staying}
	if err := cluster.Settle(ctx, keys(before)); errors.Is(err, forecast.ErrTooLong) {
		plan.Warnings = append(plan.Warnings, err.Error())
	} else if err != nil {
		return project.Plan{}, err
	}
	err = cluster.View(func(tx store.ReadTx) {
		plan.Held = heldOnNode(sets, orchestrator.MemberSets(tx, time.Now()), nodeID)
		plan.Warnings = append(plan.Warnings, plan.Held...)
		for _, name := range keys(ids) {
			if tasks, _ := forecast.Compare(tx, before[ids[name]], forecast.TasksOf(tx, ids[name])); tasks != nil {
				plan.Changes = append(plan.Changes, project.Change{Kind: kindService, Name: name, Action: project.Update, Tasks: tasks})
			}
		}
	})
	for _, name := range keys(cluster.Preempted) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%d tasks of service %s have a lower priority and end to make room", cluster.Preempted[name], name))
	}
	return plan, err
}
