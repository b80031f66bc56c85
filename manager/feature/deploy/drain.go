package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/volumes"
)

// planDrain answers where the tasks of a node would go if it were drained. It changes nothing.
func (s *server) planDrain(ctx context.Context, r feature.Request) (project.Plan, error) {
	return s.planNodeChange(ctx, r.Ref, nodeChange{drains: true})
}

// planNodeLabels answers which tasks would leave a node if it had other labels, and where they would go. It changes nothing.
func (s *server) planNodeLabels(ctx context.Context, r feature.Request, body project.NodeLabels) (project.Plan, error) {
	return s.planNodeChange(ctx, r.Ref, nodeChange{labels: body.Labels})
}

// nodeChange is a drain, or else a new set of labels.
type nodeChange struct {
	drains bool
	labels map[string]string
}

func (s *server) planNodeChange(ctx context.Context, ref string, change nodeChange) (project.Plan, error) {
	release, err := s.plans.TakeTurn(ctx)
	if err != nil {
		return project.Plan{}, err
	}
	defer release()

	cluster, err := forecast.Copy(s.Store, time.Now())
	if err != nil {
		return project.Plan{}, err
	}
	ids, before := map[string]string{}, map[string]forecast.Tasks{} // by name; by id
	var staying []volume.Planned
	var sets []memberset.Set
	var nodeID string
	_, err = cluster.Update(ctx, func(tx store.WriteTx) error {
		node, err := tx.FindNode(ref)
		if err != nil {
			return err
		}
		for _, t := range tx.TasksByNode(node.Id) {
			if svc := tx.Service(t.ServiceID); svc != nil && before[svc.Id] == nil {
				ids[svc.Name], before[svc.Id] = svc.Id, forecast.TasksOf(tx, svc.Id)
			}
		}
		sets = orchestrator.MemberSets(tx, time.Now())
		nodeID = node.Id
		node = proto.CloneOf(node)
		if change.drains {
			staying = volumes.Open(tx, nil).Drained(node)
			node.Availability = string(swarm.NodeAvailabilityDrain)
		} else {
			node.Labels = change.labels
		}
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
		return nil
	})
	if err != nil {
		return project.Plan{}, err
	}
	plan := project.Plan{Changes: []project.Change{}, Volumes: staying}
	if err := cluster.Settle(ctx, ledger.SortedKeys(before)); errors.Is(err, forecast.ErrTooLong) {
		plan.Warnings = append(plan.Warnings, err.Error())
	} else if err != nil {
		return project.Plan{}, err
	}
	err = cluster.View(func(tx store.ReadTx) {
		plan.Held = heldOnNode(sets, orchestrator.MemberSets(tx, time.Now()), nodeID)
		plan.Warnings = append(plan.Warnings, plan.Held...)
		for _, name := range ledger.SortedKeys(ids) {
			if !change.drains && staysOn(tx, ids[name], nodeID) {
				continue // Whatever else happens to its tasks is not due to the labels.
			}
			if tasks, _ := forecast.Compare(tx, before[ids[name]], forecast.TasksOf(tx, ids[name])); tasks != nil {
				plan.Changes = append(plan.Changes, project.Change{Kind: ledger.KindService, Name: name, Action: project.Update, Tasks: tasks})
			}
		}
	})
	for _, name := range ledger.SortedKeys(cluster.Preempted) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%d tasks of service %s have a lower priority and end to make room", cluster.Preempted[name], name))
	}
	return plan, err
}

// staysOn reports whether a service keeps a running task on a node.
func staysOn(tx store.ReadTx, serviceID, nodeID string) bool {
	return slices.ContainsFunc(tx.TasksByService(serviceID), func(t *store.Task) bool { return t.NodeID == nodeID && ledger.KeepsRunning(t) })
}
