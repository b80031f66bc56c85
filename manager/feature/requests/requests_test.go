package requests

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/requestspb"
	"skein/manager/api/route"
	"skein/manager/store"
)

var now = time.Date(2030, 1, 1, 12, 0, 40, 0, time.UTC)

func service(name, stack, address string) *store.Service {
	labels := map[string]string{api.StackLabel: stack}
	if address != "" {
		labels[route.Label] = address
	}
	return &store.Service{ServiceRecord: &api.ServiceRecord{Id: name}, Spec: &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: name, Labels: labels}}}
}

func prepare(text string) (*query, error) {
	values, _ := url.ParseQuery(text)
	q, err := parseQuery(values, now)
	if err != nil {
		return nil, err
	}
	return q, q.chooseServices([]*store.Service{
		service("web", "shop", "*.example.com:80"),
		service("api", "shop", "shop.example.com:80/api"),
		service("db", "shop", ""),
		service("vault", "bank", "bank.example.com:80"),
		service("bank", "", "loose.test:80"),
	})
}

func nodes(count int) (list []*store.Node) {
	for i := range count {
		list = append(list, &store.Node{Index: uint32(i), Hostname: fmt.Sprint("n", i)})
	}
	return list
}

func resultOf(t *testing.T, text string, nodeCount int, ask askFunc) requestspb.Result {
	t.Helper()
	q, err := prepare(text)
	if err != nil {
		t.Fatal(err)
	}
	return gather(t.Context(), q, nodes(nodeCount), ask, nil)
}

func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: got %v, want %s", what, got, want)
	}
}

func TestWhatNodesAreAskedFor(t *testing.T) {
	for _, tc := range []struct{ name, query, want string }{
		{"no name", "", "all"},
		{"a deployer of all stacks", "only-stacks=true", "api db vault web"},
		{"a deployer of one", "stack=bank", "vault"},
		{"a deployer of a stack without services", "stack=new", ""},
		{"an app", "name=shop", "api db web"},
		{"a service before a stack", "name=bank", "bank"},
		{"a stack by its kind", "name=stack/bank", "vault"},
		{"a host below a wildcard", "name=Shop.example.com", "web"},
		{"a URL", "name=https://shop.example.com/api/x", "api"},
		{"a class", "status=5xx", "all 500-599"},
		{"a status", "status=404", "all 404-404"},
		{"cut responses", "status=cut", "all cut"},
		{"another stack's service", "stack=shop&name=vault", "not found"},
		{"another stack's host", "stack=shop&name=bank.example.com", "not found"},
		{"a host outside stacks", "only-stacks=true&name=loose.test", "not found"},
		{"an empty stack", "name=stack/", "not found"},
		{"no route", "name=db", "invalid"},
		{"a wrong status", "status=50", "invalid"},
		{"a wrong time", "since=-1m", "invalid"},
		{"a wrong cursor", "after=1.2", "invalid"},
		{"a wrong grouping", "by=task", "invalid"},
		{"sums of one status", "by=path&status=5xx", "invalid"},
		{"sums of cut responses", "by=path&status=cut", "invalid"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q, err := prepare(tc.query)
			if errdefs.IsNotFound(err) && tc.want == "not found" || errdefs.IsInvalidArgument(err) && tc.want == "invalid" {
				return
			}
			if err != nil {
				t.Fatal(err)
			}

			asked := q.forNode(nodes(1)[0], 1)
			got := strings.Join(asked.ServiceIds, " ")
			if asked.AllServices {
				got += "all"
			}
			if asked.MaxStatus != 0 {
				got += fmt.Sprintf(" %d-%d", asked.MinStatus, asked.MaxStatus)
			}
			if asked.OnlyCut {
				got += " cut"
			}
			expect(t, "asked for", got, tc.want)
		})
	}
}

func TestRepliesAreNotTrusted(t *testing.T) {
	hostile := "\x1b[2J\n\u202e" + strings.Repeat("x", 1000)
	for _, query := range []string{"stack=shop", "by=path"} {
		t.Run(query, func(t *testing.T) {
			result := resultOf(t, query, 2, func(_ context.Context, n *store.Node, _ *requestspb.Query) (*requestspb.Reply, error) {
				n.Hostname = hostile
				if n.Index == 0 {
					return nil, errors.New(hostile)
				}
				return &requestspb.Reply{
					Records: []*requestspb.Record{{ServiceId: "vault"}, {ServiceId: "web", Method: hostile, Host: hostile, Path: hostile, Client: hostile, TaskId: hostile}},
					Cuts:    []*requestspb.Group{{Key: hostile, Requests: 1, CutStreams: 1}},
					Groups:  []*requestspb.Group{{Key: hostile, Requests: 1}, {Key: hostile, Requests: math.MaxUint64}},
				}, nil
			})

			expect(t, "rows", len(result.Requests)+len(result.Sums), "1")
			if text := fmt.Sprint(result); strings.ContainsAny(text, "\x1b\n\u202e") || strings.Contains(text, strings.Repeat("x", 200)) {
				t.Errorf("got %q", text)
			}
		})
	}
}

func TestTheCursorOutlastsAFailure(t *testing.T) {
	result := resultOf(t, "after=0.a.5-1.b.7-9.c.1", 3, func(ctx context.Context, n *store.Node, q *requestspb.Query) (*requestspb.Reply, error) {
		if n.Index == 1 {
			n.FeatureLevel = api.MinLevel - 1
			return server{}.askNode(ctx, n, q)
		}
		return &requestspb.Reply{Position: &requestspb.Position{Run: 0xa, Sequence: q.After.GetSequence() + 1}, Missed: n.Index == 0}, nil
	})

	expect(t, "cursor", result.Cursor, "0.a.6-1.b.7-2.a.1")
	expect(t, "nodes", result.Nodes, "[n0 n2]")
	expect(t, "missed", result.Missed, "[n0]")
	expect(t, "problems", result.Problems, "[node n1: it runs a version before "+api.PreviousRelease+": upgrade it with: skein upgrade --node n1]")
}

func TestSumsOfAllNodes(t *testing.T) {
	result := resultOf(t, "by=path&since=1h", 2, func(_ context.Context, n *store.Node, _ *requestspb.Query) (*requestspb.Reply, error) {
		return &requestspb.Reply{CompleteSince: int64(n.Index) * now.UnixNano(), Groups: []*requestspb.Group{
			{Key: "/frequent", Requests: 10, Shed: 2, Total: 10, AtTask: 10, ReachedTask: 10, Longest: 1, CutWebsockets: 1, CutStreams: 1, CutResponses: 1},
			{Key: "/slow", Requests: 1, Errors: 1, Total: 50, AtTask: 50, ReachedTask: 1, Longest: 50},
			{Requests: 100, Total: 100, AtTask: 100, ReachedTask: 100, Longest: 1},
		}}, nil
	})

	expect(t, "sums", result.Sums, "[{/slow 2 2 0 100ns 50ns 50ns 100ns 50ns 0 0} {/frequent 20 0 4 20ns 1ns 1ns 20ns 1ns 6 0} { 200 0 0 200ns 1ns 1ns 200ns 1ns 0 0}]")
	expect(t, "period", result.Until.Sub(result.Since), "5m10s")
	expect(t, "started later", result.StartedLater, "[n1]")
}

func TestSumsRankByTheTimeAtTasks(t *testing.T) {
	replies := []*requestspb.Reply{
		{Groups: []*requestspb.Group{
			{Key: "/shed", Requests: 9, Shed: 9, Total: 900},
			{Key: "/slow", Requests: 2, Shed: 1, Total: 80, AtTask: 50, ReachedTask: 1},
		}},
	}
	result := resultOf(t, "by=path", len(replies), func(_ context.Context, n *store.Node, _ *requestspb.Query) (*requestspb.Reply, error) {
		return replies[n.Index], nil
	})

	expect(t, "sums", result.Sums, "[{/slow 2 0 1 80ns 40ns 0s 50ns 50ns 0 0} {/shed 9 0 9 900ns 100ns 0s 0s 0s 0 0}]")
}

func TestThePeriodOfCuts(t *testing.T) {
	for _, tc := range []struct{ name, query, want string }{
		{"the default list", "", "5m10s"},
		{"sums", "by=client", "5m10s"},
		{"cut responses", "status=cut", "5m10s"},
		{"a short time", "since=1m", "1m10s"},
		{"a long time", "since=1h", "5m10s"},
		{"errors", "status=5xx", "none"},
		{"a follower", "after=0.1.1", "none"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q, err := prepare(tc.query)
			if err != nil {
				t.Fatal(err)
			}

			period := "none"
			if since := q.forNode(nodes(1)[0], 1).CutsSince; since != 0 {
				period = now.Sub(time.Unix(0, since)).String()
			}
			expect(t, "period", period, tc.want)
		})
	}
}

func TestCutsOfAllNodes(t *testing.T) {
	ask := func(context.Context, *store.Node, *requestspb.Query) (*requestspb.Reply, error) {
		return &requestspb.Reply{
			Records: []*requestspb.Record{{ServiceId: "web", Cut: requestspb.Cut_RESPONSE}},
			Cuts:    []*requestspb.Group{{Key: "/socket", Requests: 900, CutWebsockets: 900}, {Key: "/download", Requests: 7, CutResponses: 1}},
		}, nil
	}

	all := resultOf(t, "", 2, ask)
	expect(t, "cuts", all.Cuts, "[{/download 0 0 2} {/socket 1800 0 0}]")
	expect(t, "requests", len(all.Requests), "2")
	expect(t, "problems", len(all.Problems), "0")

	onlyCut := resultOf(t, "status=cut", 2, ask)
	expect(t, "cut requests", len(onlyCut.Requests), "2")
	expect(t, "kind", onlyCut.Requests[0].Cut, "response")
	expect(t, "nodes that are covered", onlyCut.Nodes, "[n0 n1]")
	expect(t, "problems", len(onlyCut.Problems), "0")
}

func TestAThousandBusyNodes(t *testing.T) {
	var rows atomic.Uint32
	result := resultOf(t, "after=0.1.1", 1000, func(_ context.Context, n *store.Node, q *requestspb.Query) (*requestspb.Reply, error) {
		rows.Add(q.Limit)
		records := slices.Repeat([]*requestspb.Record{{ServiceId: "web", Ended: int64(n.Index)}}, int(q.Limit))
		return &requestspb.Reply{Records: records, Position: &requestspb.Position{Run: math.MaxUint32, Sequence: 1e12}}, nil
	})

	expect(t, "rows asked for", rows.Load(), "32000")
	expect(t, "rows", len(result.Requests), "1000")
	expect(t, "the newest that is left out", result.Since.UnixNano(), "968")
	expect(t, "nodes with requests left out", len(result.Missed), "969")
	if size := len(url.QueryEscape(result.Cursor)); size > 24_000 {
		t.Errorf("the cursor has %d bytes", size)
	}
}
