package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/runtime/backoff"
)

// partialFaultEvents returns the partial faults as faults of a round.
func partialFaultEvents() (events []event) {
	for _, f := range partialNodeFaults {
		events = append(events,
			event{name: f.name, about: "on any node, " + f.about, victim: anyNode, run: f.outlastOperation, needsDisk: f.needsDisk},
			event{name: f.name + "-leader", about: "on the leader, " + f.about, victim: leadingNode, run: f.outlastOperation, needsDisk: f.needsDisk},
		)
	}
	for _, f := range replicaFaults {
		events = append(events, event{name: f.name + "-replica", about: f.about, victim: nodeOf(webService), run: f.outlastOperation, immediate: true})
	}
	return events
}

// outlastOperation shows that an operation comes to its verdict while the fault lasts.
func (fault partialFault) outlastOperation(ctx context.Context, r *rolloutRound) error {
	err := fault.during(ctx, r, func() {
		backoff.Sleep(ctx, 2*r.plan.faultTime)
		r.operating.Wait()
	})
	if err != nil {
		return err
	}
	// A node that has had the same fault several times stays unfit for up to five minutes.
	return eventually(ctx, patience+5*time.Minute, func() error { return r.checkAllFit(ctx) })
}

// checkAllFit returns an error unless every node is ready and has no condition.
func (r *rolloutRound) checkAllFit(ctx context.Context) error {
	return r.call(ctx, r.console, func(ctx context.Context, api *client.Client) error {
		nodes, err := api.NodeList(ctx, client.NodeListOptions{})
		for _, node := range nodes.Items {
			if node.Status.State != swarm.NodeStateReady || node.Status.Message != "" {
				err = errors.Join(err, fmt.Errorf("%s is %s: %s", node.Description.Hostname, node.Status.State, node.Status.Message))
			}
		}
		return err
	})
}
