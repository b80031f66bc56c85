package requests

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/manager/api/printable"
	"skein/manager/api/requestspb"
	"skein/manager/store"
	"skein/runtime/instant"
)

// rowsOfAllNodes bounds the replies to one call together. Each of a thousand nodes may send 32 rows.
const rowsOfAllNodes = 32_000

var cutKinds = map[requestspb.Cut]requestspb.CutKind{
	requestspb.Cut_WEBSOCKET: requestspb.CutWebSocket,
	requestspb.Cut_STREAM:    requestspb.CutStream,
	requestspb.Cut_RESPONSE:  requestspb.CutResponse,
}

// merger makes one result of the nodes' replies. It trusts neither their size nor their text.
type merger struct {
	query       *query
	rowsOfANode int

	mu            sync.Mutex
	result        requestspb.Result
	groups        requestspb.Groups
	cuts          requestspb.Groups
	cursor        cursor
	completeSince map[string]time.Time // by the name of a node
}

func newMerger(q *query, nodes int) *merger {
	return &merger{
		query:         q,
		rowsOfANode:   min(q.limit, rowsOfAllNodes/max(nodes, 1)),
		result:        requestspb.Result{Since: q.since, Until: q.until, Nodes: []string{}},
		groups:        requestspb.Groups{},
		cuts:          requestspb.Groups{},
		cursor:        cursor{},
		completeSince: map[string]time.Time{},
	}
}

// safeText is for what a visitor or a worker has written.
func safeText(text string) string { return printable.Line(fmt.Sprintf("%.200s", text)) }

func (m *merger) add(n *store.Node, reply *requestspb.Reply, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	node := safeText(n.Hostname)
	if position := m.query.after[n.Index]; position != nil {
		m.cursor[n.Index] = position // a node that fails now goes on from there
	}
	if err != nil {
		m.addProblem(node, err)
		return
	}

	m.result.Nodes = append(m.result.Nodes, node)
	m.completeSince[node] = instant.Latest(m.completeSince[node], time.Unix(0, reply.CompleteSince))
	if reply.Position != nil {
		m.cursor[n.Index] = reply.Position
	}
	if reply.Missed {
		m.result.Missed = append(m.result.Missed, node)
	}
	if reply.Full {
		m.addProblem(node, errFull)
	}

	m.addCuts(reply.Cuts)
	if m.query.wantsSums() {
		m.addGroups(reply)
	} else {
		m.addRecords(node, reply.Records)
	}
}

func (m *merger) addProblem(node string, err error) {
	m.result.Problems = append(m.result.Problems, fmt.Sprintf("node %s: %s", node, safeText(err.Error())))
}

func (m *merger) addGroups(reply *requestspb.Reply) {
	withOther := m.rowsOfANode + 1
	for _, g := range reply.Groups[:min(len(reply.Groups), withOther)] {
		if _, isChosen := m.query.serviceNames[g.ServiceId]; !isChosen {
			g.ServiceId = ""
			g.Revision = 0
		}
		m.groups.Add(safeText(g.Key), g)
	}
}

func (m *merger) addCuts(groups []*requestspb.Group) {
	withOther := requestspb.MaxCutPathsOfANode + 1
	for _, g := range groups[:min(len(groups), withOther)] {
		m.cuts.Add(safeText(g.Key), g)
	}
}

func (m *merger) addRecords(node string, records []*requestspb.Record) {
	for _, r := range records[:min(len(records), m.rowsOfANode)] {
		service, isChosen := m.query.serviceNames[r.ServiceId]
		if !isChosen {
			continue
		}

		m.result.Requests = append(m.result.Requests, requestspb.Request{
			Time:     time.Unix(0, r.Ended),
			Duration: time.Duration(r.Duration),
			Status:   int(r.Status),
			Shed:     r.Shed,
			BrokeOff: r.BrokeOff,
			Cut:      cutKinds[r.Cut],
			Method:   safeText(r.Method),
			Host:     safeText(r.Host),
			Path:     safeText(r.Path),
			Client:   safeText(r.Client),
			Service:  service,
			Task:     safeText(r.TaskId),
			Node:     node,
		})
	}
}

func (m *merger) finish() requestspb.Result {
	if m.query.wantsSums() {
		m.finishSums()
	} else {
		m.finishList()
	}
	m.finishCuts()

	r := m.result
	if len(r.Nodes) == 0 {
		r.Since = r.Until
	}
	r.Until = instant.Latest(r.Until, r.Since) // a busy node's ring may be younger than the query

	for _, names := range [][]string{r.Nodes, r.StartedLater, r.Problems, r.Missed} {
		slices.Sort(names)
	}
	r.Missed = slices.Compact(r.Missed)
	return r
}

func (m *merger) finishList() {
	r := &m.result
	r.Cursor = m.cursor.String()
	for _, since := range m.completeSince {
		r.Since = instant.Latest(r.Since, since)
	}

	slices.SortStableFunc(r.Requests, func(a, b requestspb.Request) int { return a.Time.Compare(b.Time) })
	excess := max(0, len(r.Requests)-m.query.limit)
	for _, leftOut := range r.Requests[:excess] {
		r.Since = instant.Latest(r.Since, leftOut.Time)
		if len(m.query.after) > 0 {
			r.Missed = append(r.Missed, leftOut.Node)
		}
	}
	r.Requests = r.Requests[excess:]
}

func (m *merger) finishCuts() {
	for _, g := range m.cuts.MostCut(maxCutPaths) {
		cuts := requestspb.PathCuts{Key: g.Key, WebSockets: g.CutWebsockets, Streams: g.CutStreams, Responses: g.CutResponses}
		m.result.Cuts = append(m.result.Cuts, cuts)
	}
}

func (m *merger) finishSums() {
	r := &m.result
	for node, since := range m.completeSince {
		if since.After(r.Since) {
			r.StartedLater = append(r.StartedLater, node)
		}
	}

	for _, g := range m.groups.Heaviest(maxSums) {
		total := time.Duration(g.Total)
		atTask := time.Duration(g.AtTask)
		r.Sums = append(r.Sums, requestspb.Sum{
			Key:      g.Key,
			Revision: g.Revision,
			Requests: g.Requests,
			Errors:   g.Errors,
			Shed:     g.Shed,
			Cut:      g.Cuts(),
			Total:    total,
			Mean:     total / time.Duration(max(g.Requests, 1)), // false counts may add up to 0
			Longest:  time.Duration(g.Longest),

			TotalAtTask: &atTask,
			MeanAtTask:  new(atTask / time.Duration(max(g.ReachedTask, 1))),
		})
	}
}
