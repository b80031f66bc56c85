package deploy

import (
	"context"
	"fmt"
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
	"skein/manager/placement"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// This file asks nodes what they have at the paths that gate_binds.go is in doubt about.

const (
	// pathTimeout keeps a node that hangs from holding up a plan.
	pathTimeout = 10 * time.Second
	// maxPathCalls bounds the connections of one plan.
	maxPathCalls = 32
)

// pathCheck is a risk that depends on what the nodes of some tasks have.
type pathCheck struct {
	// source is the path that the tasks bind.
	source string
	// formerNodes are asked beside the nodes of the planned tasks. They have had a path that those no longer bind.
	formerNodes []*store.Node
	// needsProof has a node count as at risk if isAtRisk fails. Otherwise it counts as safe.
	needsProof bool
	isAtRisk   func(nodePaths) (bool, error)
	// risk takes a text such as "node a".
	risk func(nodes string) project.Risk
}

// nodePaths is one node's file system, as far as the author of a deploy may know it.
type nodePaths struct {
	ctx    context.Context
	client volumepb.NodeVolumesClient
	user   *api.User
}

func (n nodePaths) inspect(hostPath string, samples []project.FileSample) (*volumepb.PathAnswer, error) {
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

// pathVerdict is the outcome of a pathCheck on one node.
type pathVerdict struct {
	node     *store.Node
	isAtRisk bool
	err      error
}

// pathRisks carries out the checks of a plan. It runs after the plan, which no slow node may keep from making way for the next.
func (s *server) pathRisks(ctx context.Context, p *planner) (risks []project.Risk, _ error) {
	var user *api.User
	verdicts := make([][]pathVerdict, len(p.pathChecks))
	err := p.cluster.View(func(tx store.ReadTx) {
		user = userOf(tx, p.author)
		for i, check := range p.pathChecks {
			for _, node := range distinctNodes(slices.Concat(check.formerNodes, p.nodesOfPath(tx, check.source))) {
				verdicts[i] = append(verdicts[i], pathVerdict{node: node})
			}
		}
	})
	if err != nil {
		return nil, err
	}

	nodes := feature.NodesOf(s.Env, volumepb.NewNodeVolumesClient)
	var calls sync.WaitGroup
	turns := make(chan struct{}, maxPathCalls)
	for i, check := range p.pathChecks {
		for j := range verdicts[i] {
			v := &verdicts[i][j]
			turns <- struct{}{}
			calls.Go(func() {
				defer func() { <-turns }()
				v.err = nodes.Ask(ctx, v.node, pathTimeout, func(ctx context.Context, client volumepb.NodeVolumesClient) (err error) {
					v.isAtRisk, err = check.isAtRisk(nodePaths{ctx: ctx, client: client, user: user})
					return err
				})
			})
		}
	}
	calls.Wait()

	for i, check := range p.pathChecks {
		if risk, found := check.judge(verdicts[i], p.review.BeforeBuilds); found {
			risks = append(risks, risk)
		}
	}
	return risks, ctx.Err()
}

// judge finds the risk if any node is at risk. Before the builds no task has a node yet, so all must be.
func (c pathCheck) judge(verdicts []pathVerdict, beforeBuilds bool) (_ project.Risk, found bool) {
	var hosts []string
	var unanswered string
	for _, v := range verdicts {
		switch {
		case v.err == nil && v.isAtRisk:
			hosts = append(hosts, v.node.Hostname)
		case v.err != nil && c.needsProof && !beforeBuilds:
			hosts = append(hosts, v.node.Hostname)
			unanswered = fmt.Sprintf(" (node %s could not be asked: %v)", v.node.Hostname, v.err)
		case beforeBuilds:
			return project.Risk{}, false
		}
	}
	if len(hosts) == 0 {
		return project.Risk{}, false
	}

	slices.Sort(hosts)
	nodes := "node " + hosts[0]
	if len(hosts) > 1 {
		nodes = "nodes " + shortList(hosts)
	}
	risk := c.risk(nodes)
	risk.Cause += unanswered
	return risk, true
}

// bindersOf returns the services of the request that bind a path.
func (p *planner) bindersOf(source string) (specs []*swarm.ServiceSpec) {
	for i := range p.Services {
		if spec := &p.Services[i].Spec; slices.ContainsFunc(bindsOf(spec), sourceIs(source)) {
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
		if svc := tx.ServiceByName(spec.Name); svc != nil && !p.review.BeforeBuilds {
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

// planBeforeBuilds returns only those refusals of binds that no placement would avoid. The services need no images for that.
func (s *server) planBeforeBuilds(ctx context.Context, req *request) (project.Plan, error) {
	p, err := s.plan(ctx, req)
	if err != nil {
		return project.Plan{}, s.hideInRefusal(req, err)
	}
	if p.risks, err = s.pathRisks(ctx, p); err != nil {
		return project.Plan{}, err
	}

	plan := project.Plan{Stack: req.stack, Changes: []project.Change{}, Notices: p.judgeRisks()}
	p.hideInNotices(plan.Notices)
	return plan, nil
}
