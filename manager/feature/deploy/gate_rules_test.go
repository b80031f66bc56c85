package deploy

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
)

// ruleCases are two requests to one cluster. They differ in as little as possible.
type ruleCases struct {
	// atStake is the name that --allow takes for the refused one.
	atStake         string
	refused, passes planRequest
}

// planRequest is what a client sends, and what the nodes have at that time.
type planRequest struct {
	stack  string // "": shop
	file   project.Project
	review project.Review
	author api.Author

	disks   nodeDisks
	backups []backup.Name // nil: the target does not answer
}

func TestEachRuleRefusesAndPasses(t *testing.T) {
	for _, rule := range review.Rules {
		t.Run(string(rule.Code), func(t *testing.T) {
			setUp := casesOfRules[rule.Code]
			if rule.Code == rule.Code.OfClient() {
				setUp = casesOfClientRisk(rule.Code)
			}
			if setUp == nil {
				t.Fatal("casesOfRules has no row for this rule")
			}

			inCluster(t, func(c *cluster) { c.checkRule(rule.Code, setUp(c)) })
		})
	}
}

func TestEachCaseHasARule(t *testing.T) {
	for code := range casesOfRules {
		if !slices.ContainsFunc(review.Rules, func(rule review.Rule) bool { return rule.Code == code }) {
			t.Errorf("Rules has no rule %s", code)
		}
	}
}

// casesOfClientRisk returns the row of a rule that only repeats what a client has found.
func casesOfClientRisk(code project.RiskCode) func(*cluster) ruleCases {
	return func(*cluster) ruleCases {
		file := shop(app("web", "v1"))
		risk := project.Risk{Code: code, Name: "thing", Cause: "it would be lost", Fix: "Keep it"}
		return ruleCases{
			atStake: "thing",
			refused: planRequest{file: file, review: project.Review{Risks: []project.Risk{risk}}},
			passes:  planRequest{file: file},
		}
	}
}

func (c *cluster) checkRule(code project.RiskCode, cases ruleCases) {
	if len(cases.refused.file.Services) == 0 || cases.atStake == "" {
		c.Fatal("the row lacks the case that is refused, or its name")
	}
	if len(cases.passes.file.Services) == 0 {
		c.Fatal("the row lacks the case that passes")
	}

	got := c.refusalsOf(cases.refused)
	if len(got) != 1 || got[0].Code != code || got[0].Allow != cases.atStake {
		c.Errorf("want one refusal, of %q by %s, got %s", cases.atStake, code, ledger.Encode(got))
	}

	allowed := cases.refused
	allowed.review.Allow = []string{cases.atStake}
	if got := c.refusalsOf(allowed); len(got) > 0 {
		c.Errorf("--allow %s leaves the refusals %s", cases.atStake, ledger.Encode(got))
	}

	if got := c.refusalsOf(cases.passes); len(got) > 0 {
		c.Errorf("the case that should pass has the refusals %s", ledger.Encode(got))
	}
}

// refusalsOf asks the plan route as an admin.
func (c *cluster) refusalsOf(r planRequest) []project.PlanNotice {
	c.Helper()

	query, err := url.ParseQuery(r.review.Query())
	c.must(nil, err)
	plan := c.planOnNodes(r, post+"plan", feature.Request{Ref: cmp.Or(r.stack, "shop"), Query: query, Body: ledger.Encode(r.file), Author: r.author})

	return slices.DeleteFunc(plan.Notices, func(n project.PlanNotice) bool { return !n.Refuses })
}

// planOnNodes asks a route for a plan. Unlike the rig's own, these nodes have the disks and backups of r, and every built image.
func (c *cluster) planOnNodes(r planRequest, route string, request feature.Request) project.Plan {
	c.Helper()

	listener := bufconn.Listen(1 << 16)
	nodes := grpc.NewServer()
	volumepb.RegisterNodeVolumesServer(nodes, pathServer{disks: r.disks})
	if r.backups != nil {
		backuppb.RegisterNodeBackupsServer(nodes, backupDirectory{backups: r.backups})
	}
	go func() { _ = nodes.Serve(listener) }()
	defer nodes.Stop()

	env := feature.Env{Store: c.store, Log: slog.New(slog.DiscardHandler)}
	env.DialNode = func(_, addr string) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	}
	cfg := control.Config{Store: c.store, Observer: func() control.Observer { return softStates{c: c} }, Logger: env.Log}
	hasEveryImage := func(string) bool { return true }
	routes := New(env, cfg, c.answers, hasEveryImage).Routes

	plan, err := routes[route](c.Context(), request)
	c.must(nil, err)
	return plan.(project.Plan)
}

// backupDirectory is the node of a backup target.
type backupDirectory struct {
	backuppb.UnimplementedNodeBackupsServer
	backups []backup.Name
}

func (d backupDirectory) ListFiles(context.Context, *backuppb.File) (*backuppb.Files, error) {
	list := &backuppb.Files{}
	for _, name := range d.backups {
		list.Files = append(list.Files, &backuppb.File{Name: name.File(), Size: 1})
	}
	return list, nil
}
