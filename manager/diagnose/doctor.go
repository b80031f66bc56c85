package diagnose

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/reason"
)

// examination is what Doctor has read.
type examination struct {
	*cluster
	info     system.Info
	services []swarm.Service
}

// Doctor checks the node that answers and, if that is a manager, its whole cluster. Unless offline, the node asks the services' registries.
func Doctor(ctx context.Context, src Source, offline, bundle bool) (result checkup.Examination, err error) {
	e := &examination{cluster: newCluster(ctx, src)}
	found := e.examine(offline)
	result.Findings = problemsFirst(append(found, e.unread...))
	if bundle {
		result.Bundle, err = json.Marshal(e.bundle(result.Findings))
	}
	return result, cmp.Or(err, ctx.Err())
}

func (e *examination) examine(offline bool) []Finding {
	if err := e.get("/info", &e.info); err != nil {
		if found := e.refused(err); found != nil {
			return found
		}
		return []Finding{checkup.NoDaemon(err)}
	}
	alone := func() []Finding {
		return about("node "+e.info.Name, e.report("").check(e.info.Name, e.diskPercent())...)
	}
	switch s := e.info.Swarm; {
	case s.LocalNodeState != swarm.LocalNodeStateActive:
		return append(e.checkLocal(""), alone()...)
	case !s.ControlAvailable:
		return slices.Concat(e.checkLocal(""), together(alone, e.checkNetworks),
			about("cluster", advice("unchecked", Fix{}, "this is a worker: services and the other machines are checked on a manager")))
	}
	if err := e.readNodes(); err != nil {
		found := e.refused(err)
		if found == nil {
			found = about("cluster", problem("unchecked", Fix{}, "%v", err))
		}
		return lostAddressFirst(slices.Concat(found, alone(), e.checkLocal("")))
	}
	e.services = e.allServices()
	slices.SortFunc(e.services, func(a, b swarm.Service) int { return strings.Compare(a.Spec.Name, b.Spec.Name) })
	checks := []func() []Finding{
		func() []Finding { return e.checkLocal(e.info.Swarm.NodeID) }, e.checkNodes, e.checkQuorum, e.checkNetworks, e.checkServices, e.checkVolumes,
		func() []Finding { return each(e.certificates(), checkCertificate) }, e.checkDeploys, e.checkTokens, e.checkBackups, e.checkBackupRoom, e.checkCoverage,
		e.checkCARotation, e.checkPublicPorts,
	}
	if !offline {
		checks = append(checks, e.checkImages, e.checkDatabaseTags)
	}
	conditions := slices.DeleteFunc(e.conditions(), repeatsItsCause)
	return withConditions(together(checks...), conditions)
}

// checkLocal has what only the node that answers can say.
func (e *examination) checkLocal(id string) (found []Finding) {
	r, host := e.report(id), e.info.Name
	for _, w := range e.info.Warnings {
		if !slices.Contains(r.Warnings, w) {
			found = append(found, warning(host, w))
		}
	}
	if s := e.info.Swarm; s.LocalNodeState == swarm.LocalNodeStateLocked {
		found = append(found, problem("locked", run("skein swarm unlock"), "this manager waits for its unlock key"))
	} else if s.Error != "" {
		found = append(found, problem("membership", sessionFix(host, orZero(r.Member).SessionReason.Code), "this node is %s: %s", s.LocalNodeState, s.Error))
	}
	var df struct {
		BuildCache []struct {
			Size          int64
			InUse, Shared bool
		}
	}
	if len(r.Disks) > 0 && r.Disks[0].Bytes.Below(lowPercent) && e.get("/v1.44/system/df?type=build-cache", &df) == nil {
		var unused int64
		for _, record := range df.BuildCache {
			if !record.InUse && !record.Shared {
				unused += record.Size
			}
		}
		if fix := run("skein builder prune --all --force"); unused > 0 {
			fix.Safe = "/build/prune?all=1"
			found = append(found, advice("build-cache", fix, "the disk is short of space, and the build cache takes %s", printable.Bytes(unused)))
		}
	}
	return about("node "+host, found...)
}

func (c *cluster) checkQuorum() []Finding {
	managers := where(c.nodes, func(n swarm.Node) bool { return n.ManagerStatus != nil })
	away := where(managers, func(n swarm.Node) bool { return n.ManagerStatus.Reachability != swarm.ReachabilityReachable })
	workers := where(c.nodes, func(n swarm.Node) bool { return n.ManagerStatus == nil && n.Status.State == swarm.NodeStateReady })
	up, fix := len(managers)-len(away), run("skein swarm join-token manager").WithNote("It prints the command with which a further machine joins.")
	switch {
	case len(managers) == 1 && len(workers) >= 2:
		return about("cluster", advice("quorum-margin", run("skein node promote {} {}", c.ref(workers[0]), c.ref(workers[1])), "1 of %d nodes is a manager: if it fails, the cluster accepts no changes", len(c.nodes)))
	case !health.LacksQuorumMargin(len(managers), up):
		return nil
	case len(away) > 0:
		fix = c.bringBack(away[0])
	case len(workers) > 0:
		fix = run("skein node promote {}", c.ref(workers[0]))
	}
	return about("cluster", problem("quorum-margin", fix, "%d of %d managers are up: if one more fails, the cluster loses its quorum", up, len(managers)))
}

// bringBack is the fix for a manager that the leader does not reach.
func (c *cluster) bringBack(manager swarm.Node) Fix {
	host := hostname(manager)
	switch {
	case !reason.Is(c.report(manager.ID).err, reason.HostUnreachable):
		return restart(host)
	case manager.Status.State == swarm.NodeStateReady:
		return Fix{}.WithNote("%s runs, but cannot be reached: check its address and firewall.", host)
	}
	return switchOn(host)
}

// checkCoverage keeps a new cluster from looking tested: nodes have tunnels to all others only while a port is published.
func (e *examination) checkCoverage() []Finding {
	publishes := func(s swarm.Service) bool {
		return slices.ContainsFunc(s.Endpoint.Ports, func(p swarm.PortConfig) bool { return p.PublishMode != swarm.PortConfigPublishModeHost })
	}
	if len(e.nodes) < 2 || slices.ContainsFunc(e.services, publishes) {
		return nil
	}
	return about("cluster", advice("unchecked", Fix{}.WithNote("All node pairs are checked once a service publishes a port."), "VXLAN and the path MTU were only checked between nodes that have a tunnel already"))
}

func (e *examination) checkServices() []Finding {
	tasks := map[string][]api.Task{}
	for _, t := range e.tasks() {
		tasks[t.ServiceID] = append(tasks[t.ServiceID], t)
	}
	found := each(e.services, func(s swarm.Service) []Finding { return e.service(s, tasks[s.ID]).check() })
	return append(found, each(e.services, func(s swarm.Service) []Finding { return e.service(s, tasks[s.ID]).checkSpec() })...)
}

// checkImages asks once for each image that runs. The tasks of others say what is wrong.
func (e *examination) checkImages() []Finding {
	running, users := map[string]bool{}, map[string][]swarm.Service{}
	for _, t := range e.tasks() {
		if runs(t) {
			running[orZero(t.Spec.ContainerSpec).Image] = true
		}
	}
	for _, s := range e.services {
		if image := orZero(s.Spec.TaskTemplate.ContainerSpec).Image; running[image] {
			users[image] = append(users[image], s)
		}
	}
	var shared []struct{ Digest string }
	_ = e.get("/skein/images", &shared) // without the list, registries are asked for these too
	return each(slices.Sorted(maps.Keys(users)), func(image string) (found []Finding) {
		if slices.ContainsFunc(shared, func(i struct{ Digest string }) bool { return strings.HasSuffix(image, "@"+i.Digest) }) {
			return nil
		}
		path := url.URL{Path: "/distribution/" + image + "/json"}
		if err := e.src.get(e.ctx, extraWait, path.EscapedPath(), new(any)); err != nil {
			for _, s := range users[image] {
				f := advice("image-pull", e.service(s, nil).pullFailure(image, pullCode(err), e.info.Name).Fix, "%s runs, but cannot be pulled from its registry with the cluster's logins: %s", image, withoutRegistry(image))
				found = append(found, about("service "+s.Spec.Name, f.With(err.Error()))...)
			}
		}
		return found
	})
}

// withoutRegistry says where new tasks of an image can start. Nodes get an image from each other only by its digest.
func withoutRegistry(image string) string {
	if strings.Contains(image, "@") {
		return "new tasks start only while a node that has the image is up"
	}
	return "it has no digest, so new tasks start only on nodes that have it"
}

func pullCode(err error) reason.Code {
	if code := reason.Of(err).Code; code != "" || !errdefs.IsNotFound(err) {
		return code
	}
	return reason.ImageMissing
}

func checkCertificate(c certificate.Status) []Finding {
	f := problem("certificate", run("skein certificate renew -- {}", c.Name), "the certificate is %s", c.State)
	if c.Source == certificate.SourceOwn {
		f.Fix = run("skein certificate add --name {} {} {}", c.Name, need("CHAIN_FILE"), need("KEY_FILE"))
	}
	switch c.State {
	case certificate.Missing:
		f = advice("certificate", run("skein certificate acme set --accept-terms {}", need("DIRECTORY_URL")), "the host has no certificate, and no CA is set")
		f.Fix = f.Fix.WithNote("That agrees to the CA's terms. Let's Encrypt has the URL https://acme-v02.api.letsencrypt.org/directory.")
		return about("certificate "+c.Name, f) // Its reason would give the same advice again.
	case certificate.Failed:
		f.Cause = fmt.Sprintf("the last order failed (%d in a row); the next is %s", c.Failures, printable.Time(c.NextAttempt))
	case certificate.Expired, certificate.Expiring:
		f.Cause += ": valid until " + c.NotAfter.Format(time.RFC3339)
	default:
		return nil
	}
	if c.Reason != "" {
		f = f.With(c.Reason)
	}
	return about("certificate "+c.Name, f)
}

// checkDeploys is advice: what a deploy left broken is a problem of its service.
func (e *examination) checkDeploys() (found []Finding) {
	stacks := map[string]bool{}
	for _, s := range e.services {
		stacks[s.Spec.Labels[stackLabel]] = true
	}
	for _, d := range list[project.Deploy](e.cluster, "/skein/deploys") {
		if stacks[d.Stack] && d.State.Done() && d.Cause != nil {
			f := advice("deploy", fixFailedDeploy(d), "its last deploy ended as %s: %s", d.State, d.Cause.Message)
			found = append(found, about("stack "+d.Stack, f)...)
		}
		delete(stacks, d.Stack)
	}
	return found
}

func (c *cluster) checkTokens() (found []Finding) {
	type token struct {
		ID, User, Kind, Node, Role string
		Uses, Used                 uint64
		CreatedAt, ExpiresAt       time.Time
	}
	for _, t := range append(list[token](c, "/skein/tokens"), list[token](c, "/skein/join-tokens")...) {
		if t.ExpiresAt.IsZero() || t.ExpiresAt.After(c.now) || t.Used > 0 {
			continue
		}
		ttl := max(time.Hour, t.ExpiresAt.Sub(t.CreatedAt).Round(time.Minute))
		what, fix := "the token of user "+t.User, run("skein token create --ttl {} {}", ttl, t.User)
		switch {
		case t.User == "":
			what, fix = "the unused join token", run("skein swarm join-token rm {} && skein swarm join-token create --role {} --ttl {} --uses {}", t.ID, t.Role, ttl, t.Uses)
		case t.Node != "":
			fix = run("skein token create --ttl {} --node {} {}", ttl, t.Node, t.User)
		case t.Kind == api.ProofCertificate:
			fix = run("skein token create --ttl {} --cert-dir {} {}", ttl, need("NEW_DIRECTORY"), t.User)
		}
		found = append(found, about("token "+t.ID, advice("token", fix.WithNote("Only if it is still needed."), "%s expired at %s", what, t.ExpiresAt.Format(time.RFC3339)))...)
	}
	return found
}
