package diagnose

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/spelling"
	"skein/runtime/errkind"
)

// Why explains a service, a node, a task, a stack or a route, looked for in that order. The name may begin with its kind and a slash.
// A route is named by a host or a URL. The name of a stack wins over an id that only begins with it.
// ways may be nil if no route gets a test request.
func Why(ctx context.Context, src Source, ways *Ways, name string) (checkup.Answer, error) {
	kind, ref, typed := strings.Cut(name, "/")
	if !slices.Contains([]string{"service", "node", "task", "stack", "route"}, kind) || !typed {
		kind, ref = "route", name
	}
	if strings.Trim(ref, ".") == "" || strings.Contains(ref, "/") && kind != "route" {
		return checkup.Answer{}, errkind.Invalid("invalid name %.200q: want NAME, a URL, or service/NAME, node/NAME, task/NAME or stack/NAME", name)
	}
	c := newCluster(ctx, src)
	if ways != nil {
		c.dial = ways.Dial
		c.inside = ways.Inside
	}
	if err := c.readNodes(); err != nil {
		if found := c.refused(err); found != nil {
			return checkup.Answer{Kind: "cluster", State: "does not answer", Findings: found}, nil
		}
		return checkup.Answer{}, err
	}
	if !typed && c.namesOnlyAStack(ref) {
		kind = "stack"
		typed = true
	}
	var refusal error
	for _, k := range []struct {
		kind string
		why  func(string) (checkup.Answer, error)
	}{{"service", c.whyService}, {"node", c.whyNode}, {"task", c.whyTask}, {"stack", c.whyStack}, {"route", c.whyRoute}} {
		if typed && k.kind != kind {
			continue
		}
		a, err := k.why(ref)
		if err == nil {
			a.Kind, a.Findings = k.kind, problemsFirst(append(a.Findings, c.unread...))
			a.DownNodes = c.summarizeDownNodes(a.Findings)
			return a, ctx.Err()
		}
		if !errdefs.IsNotFound(err) {
			refusal = cmp.Or(refusal, err)
		}
	}
	return checkup.Answer{}, cmp.Or(refusal, errkind.NotFound(`no service, node or task is named %.200q, nor a stack or route%s: see "skein status" and "skein node ls"`,
		name, spelling.Hint(ref, c.names())))
}

// namesOnlyAStack reports whether a stack has exactly this name, and no service or node has.
func (c *cluster) namesOnlyAStack(name string) bool {
	if slices.ContainsFunc(c.nodes, func(n swarm.Node) bool { return hostname(n) == name }) {
		return false
	}
	isStack := false
	for _, app := range c.apps() {
		if slices.ContainsFunc(app.Services, func(s health.Service) bool { return s.Name == name }) {
			return false
		}
		isStack = isStack || app.Stack == name
	}
	return isStack
}

func (c *cluster) readService(ref string) (*service, error) {
	var s swarm.Service
	if err := c.get("/services/"+url.PathEscape(ref), &s); err != nil {
		return nil, err
	}
	tasks, err := c.tasksBy("service", s.ID)
	return c.service(s, tasks), err
}

func (c *cluster) whyService(ref string) (checkup.Answer, error) {
	s, err := c.readService(ref)
	if err != nil {
		return checkup.Answer{}, err
	}
	awaitStreamCheck := s.beginStreamCheck()
	a := checkup.Answer{Name: s.Spec.Name, State: s.state(), Findings: s.check()}
	a.Findings, a.Checked = s.investigate(a.Findings)
	for _, cert := range c.certificates() {
		if UsesCertificate(&s.Spec, cert) {
			a.Findings = append(a.Findings, checkCertificate(cert)...)
		}
	}
	a.Findings = withConditions(a.Findings, conditionsOfService(s.health()))
	if !checkup.HasProblem(a.Findings) {
		a.Findings = append(a.Findings, s.checkStarting()...)
	}
	a.Findings = append(a.Findings, s.checkTargets()...)
	a.Findings = append(a.Findings, awaitStreamCheck()...)
	decisions := where(c.decisions(), func(d api.Decision) bool { return d.ServiceID == s.ID })
	slices.SortStableFunc(decisions, func(a, b api.Decision) int { return b.Time.Compare(a.Time) })
	a.Decisions = decisions[:min(len(decisions), 3)]
	return a, nil
}

// whyTask takes an id, SERVICE.SLOT.ID, or SERVICE.SLOT for the newest task of a slot.
func (c *cluster) whyTask(ref string) (checkup.Answer, error) {
	var asked api.Task
	var ok bool
	if asked.ServiceID, _, ok = strings.Cut(ref, "."); !ok {
		if err := c.get("/tasks/"+url.PathEscape(ref), &asked); err != nil {
			return checkup.Answer{}, err
		}
	}
	if asked.ServiceID == "" {
		return checkup.Answer{}, errdefs.ErrNotFound
	}
	s, err := c.readService(asked.ServiceID)
	if err != nil {
		return checkup.Answer{}, err
	}
	for _, slot := range s.slots {
		for i, t := range slices.Backward(slot) {
			name := s.taskName(t)
			if t.ID == asked.ID || ref == name || ref == name+"."+t.ID {
				return checkup.Answer{Name: name + "." + t.ID, State: s.taskState(slot, i), Findings: about("task "+name, s.checkSlots([][]api.Task{slot[:i+1]})...)}, nil
			}
		}
	}
	return checkup.Answer{}, errdefs.ErrNotFound
}

func (s *service) taskState(slot []api.Task, i int) string {
	t := slot[i]
	state := string(t.Status.State)
	if t.NodeID != "" {
		state += " on " + s.hostOf(t.NodeID)
	}
	state += ", " + strings.ToLower(printable.Time(t.Status.Timestamp))
	if i == len(slot)-1 {
		return state
	}
	state += "; replaced by " + slot[i+1].ID
	if !sameSpec(t, slot[i+1]) {
		return state + " when the service was updated"
	}
	if n, ok := s.byID[t.NodeID]; ok && !available(n) {
		state += "; its node is " + nodeState(n)
	}
	return state
}

func (c *cluster) whyNode(ref string) (checkup.Answer, error) {
	var n swarm.Node
	if err := c.get("/nodes/"+url.PathEscape(c.oldEntryNamed(ref)), &n); err != nil {
		return checkup.Answer{}, err
	}
	tasks, err := c.tasksBy("node", n.ID)
	if err != nil {
		return checkup.Answer{}, err
	}
	a := checkup.Answer{Name: hostname(n)}
	awaitRow := c.beginMachineRow(n)
	running := where(tasks, runs)
	// Paths and clocks are judged by comparison with the other nodes.
	a.Findings = where(together(c.checkNodes, c.checkNetworks), func(f Finding) bool { return f.Object == "node "+a.Name || f.Object == "cluster" })
	own := where(c.conditions(), func(c health.Condition) bool { return c.ObjectType == "node" && c.ObjectID == n.ID })
	a.Findings = withConditions(a.Findings, own)
	if n.Spec.Availability == swarm.NodeAvailabilityDrain && len(running) > 0 {
		if s, err := c.readService(running[0].ServiceID); err == nil { // whose successor the drain waits for
			a.Findings = append(a.Findings, s.check()...)
		}
	}

	row := awaitRow()
	a.State = describeMachine(n, len(running), row.Newest())
	a.Findings = append(a.Findings, about("node "+a.Name, checkLoss(a.Name, row)...)...)
	return a, nil
}
