package plan

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// This file asks nodes what they have at the paths that a plan is in doubt about.

const (
	// pathTimeout keeps a node that hangs from holding up a plan.
	pathTimeout = 10 * time.Second
	// maxPathCalls bounds the connections of one plan.
	maxPathCalls = 32
)

// nodePaths is one node's file system, as far as the author of a deploy may know it.
type nodePaths struct {
	ctx    context.Context
	client volumepb.NodeVolumesClient
	user   *api.User
}

// Inspect implements NodePaths.
func (n nodePaths) Inspect(hostPath string, samples []project.FileSample) (*volumepb.PathAnswer, error) {
	// A review may name any path, and the verdict would tell whether a file is there.
	if !n.user.IsAdmin() && !n.user.Granted("path", hostPath) && !n.user.Granted("path-ro", hostPath) {
		return nil, errkind.Denied("you have no grant for %.200s", hostPath)
	}

	question := &volumepb.PathQuestion{Path: hostPath}
	for _, s := range samples[:min(len(samples), project.MaxSamples)] {
		question.Samples = append(question.Samples, &volumepb.FileSample{Name: s.Name, Size: s.Size, Modified: s.Modified})
	}
	return n.client.InspectPath(n.ctx, question)
}

// gatherPathFacts carries out the checks of a plan. It runs after the plan, which no slow node may keep from making way for the next.
func (m *Maker) gatherPathFacts(ctx context.Context, p *planner) error {
	var user *api.User
	err := p.cluster.View(func(tx store.ReadTx) {
		user = review.UserOf(tx, p.Author)
		for _, check := range p.facts.PathChecks {
			for _, node := range distinctNodes(slices.Concat(check.FormerNodes, p.nodesOfPath(tx, check.Source))) {
				check.Verdicts = append(check.Verdicts, review.PathVerdict{Node: node})
			}
		}
	})
	if err != nil {
		return err
	}

	nodes := feature.NodesOf(m.Env, volumepb.NewNodeVolumesClient)
	var calls sync.WaitGroup
	turns := make(chan struct{}, maxPathCalls)
	for _, check := range p.facts.PathChecks {
		for i := range check.Verdicts {
			v := &check.Verdicts[i]
			turns <- struct{}{}
			calls.Go(func() {
				defer func() { <-turns }()
				v.Err = nodes.Ask(ctx, v.Node, pathTimeout, func(ctx context.Context, client volumepb.NodeVolumesClient) (err error) {
					v.IsAtRisk, err = check.IsAtRisk(nodePaths{ctx: ctx, client: client, user: user})
					return err
				})
			})
		}
	}
	calls.Wait()

	return ctx.Err()
}

func (p *planner) askNodes(check *review.PathCheck) {
	p.facts.PathChecks = append(p.facts.PathChecks, check)
}

// bindersOf returns the services of the request that bind a path.
func (p *planner) bindersOf(source string) (specs []*swarm.ServiceSpec) {
	for i := range p.Services {
		if spec := &p.Services[i].Spec; slices.ContainsFunc(ledger.BindsOf(spec), ledger.SourceIs(source)) {
			specs = append(specs, spec)
		}
	}
	return specs
}

// nodesOfPath returns the nodes on which the plan has tasks that bind a path. A service without tasks, such as a cron job, counts for
// all nodes that it may get.
func (p *planner) nodesOfPath(tx store.ReadTx, source string) (nodes []*store.Node) {
	for _, spec := range p.bindersOf(source) {
		var ofTasks []*store.Node
		if svc := tx.ServiceByName(spec.Name); svc != nil && !p.Client.BeforeBuilds {
			for _, t := range forecast.TasksOf(tx, svc.Id) {
				if node := tx.Node(t.NodeID); node != nil {
					ofTasks = append(ofTasks, node)
				}
			}
		}

		nodes = append(nodes, ofTasks...)
		if len(ofTasks) == 0 {
			nodes = append(nodes, possibleNodes(tx, spec)...)
		}
	}
	return nodes
}

func distinctNodes(nodes []*store.Node) []*store.Node {
	slices.SortFunc(nodes, func(a, b *store.Node) int { return strings.Compare(a.Id, b.Id) })
	return slices.CompactFunc(nodes, func(a, b *store.Node) bool { return a.Id == b.Id })
}

func possibleNodes(tx store.ReadTx, spec *swarm.ServiceSpec) (nodes []*store.Node) {
	for _, node := range tx.Nodes() {
		takesTasks := feature.IsReady(node) && node.Availability != string(swarm.NodeAvailabilityDrain)
		if takesTasks && placement.Fits(spec, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
