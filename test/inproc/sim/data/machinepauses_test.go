package data

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
)

const outlastsPause = "a pause is no death"

// withPauses lets machines pause in some histories: one at rest, and one during each deploy.
func (s script) withPauses() script {
	if s.seed%7 != 5 {
		return s
	}

	random := rand.New(rand.NewPCG(s.seed, 7))
	pause := func() step {
		after := time.Duration(random.IntN(60)) * 100 * time.Millisecond
		return step{after: after, verb: "pause", target: fmt.Sprint("n", random.IntN(s.nodes)), value: oneOf(random, "2", "5", "10")}
	}

	steps := []step{pause()}
	for _, next := range s.steps {
		steps = append(steps, next)
		if next.verb == "deploy" {
			steps = append(steps, pause())
		}
	}

	s.steps = steps
	return s
}

// pauseMachine silences a machine that has the grace of a new cluster. If nothing else is going on, it must keep its tasks.
func (r *rollouts) pauseMachine(host string, length time.Duration) error {
	var served []*process
	var cluster *api.ClusterRecord
	r.inspect(func(tx store.ReadTx) {
		cluster = proto.CloneOf(tx.Cluster())
		if r.open == nil && r.usableNodes() == len(r.machines) && r.atRest(tx, web) && r.variant != "autoscale" {
			served = r.serving(web)
		}
	})

	labels := map[string]string{setting.DownGrace.Name: setting.DownGrace.Default}
	cluster.SpecJson = encode(swarm.Spec{Annotations: swarm.Annotations{Labels: labels}})
	_, err := r.term.store.Update(r.ctx, func(tx store.WriteTx) error {
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
		return nil
	})
	if err != nil {
		return err
	}

	if err := r.disturbNodes(step{verb: "cut", target: host}, length); err != nil || served == nil {
		return err
	}

	r.wait(length + 15*time.Second)
	r.locked(func() {
		r.counts["paused at rest"]++
		for _, p := range served {
			if p.unwanted {
				r.violate(outlastsPause, "%v is stopped after %s has paused for %v", p, host, length)
			}
		}
	})
	return nil
}
