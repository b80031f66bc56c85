// Package logspb has the messages of a search in logs, between nodes and in the HTTP API.
package logspb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative logs.proto

import (
	"cmp"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api/jsondiff"
	"skein/runtime/errkind"
)

// MaxLimit bounds the matches of one search.
const MaxLimit = 2000

const (
	maxBytes   = 512 << 10 // of all matches: as JSON they still fit one message
	maxPattern = 1024
)

// ParseQuery reads the parameters pattern, since, until (RFC 3339), limit, service, stack and task.
func ParseQuery(v url.Values, audit bool) (*Query, error) {
	q := &Query{Audit: audit, Pattern: v.Get("pattern"), Services: v["service"], Stacks: v["stack"], Task: v.Get("task")}
	if len(q.Pattern) > maxPattern {
		return nil, errkind.Invalid("the pattern has more than %d bytes", maxPattern)
	}
	if _, err := regexp.Compile(q.Pattern); err != nil {
		return nil, errkind.Invalid("invalid pattern: %v", err)
	}
	limit, err := strconv.Atoi(cmp.Or(v.Get("limit"), "200"))
	if err != nil || limit < 1 || limit > MaxLimit {
		return nil, errkind.Invalid("invalid limit %.20q: want 1 to %d", v.Get("limit"), MaxLimit)
	}
	q.Limit = uint32(limit)
	for name, into := range map[string]*int64{"since": &q.Since, "until": &q.Until} {
		if !v.Has(name) {
			continue
		}
		t, err := time.Parse(time.RFC3339, v.Get(name))
		if err != nil {
			return nil, errkind.Invalid("invalid %s %.40q: want a time such as 2030-01-31T12:00:00Z", name, v.Get(name))
		}
		*into = max(1, int64(t.Sub(time.Unix(0, 0)))) // Sub does not overflow
	}
	return q, nil
}

// Trim sorts the matches by time, and keeps the newest that fit the limit and one message.
func (f *Found) Trim(limit uint32) {
	slices.SortStableFunc(f.Matches, func(a, b *Match) int { return cmp.Compare(a.Time, b.Time) })
	size := 0
	for i, m := range slices.Backward(f.Matches) {
		if size += proto.Size(m); size > maxBytes || len(f.Matches)-i > int(limit) {
			f.Matches, f.More = slices.Delete(f.Matches, 0, i+1), true
			return
		}
	}
}

// NoteRead lowers Oldest to the time of a line, in unix nanos.
func (f *Found) NoteRead(at int64) {
	if f.Oldest == nil {
		f.Oldest = new(int64)
	}
	if at != 0 && (*f.Oldest == 0 || at < *f.Oldest) {
		*f.Oldest = at
	}
}

// Result is the answer of GET /skein/logs, with Line, and of GET /skein/audit, with AuditEntry.
type Result[T any] struct {
	Items    []T      // the oldest first
	More     bool     // older ones were left out
	Problems []string `json:",omitempty"` // nodes that were not searched, or not completely
	// Oldest is the time of the oldest line of a task that was searched. It is absent with More, and if a node did not tell it.
	Oldest time.Time `json:",omitzero"`
}

// Line is a line of a task's log.
type Line struct {
	Time                             time.Time
	Node, Stack, Service, Task, Text string
	Stderr                           bool
}

// AuditEntry is a request that changes something, or was refused. Without Time and Node it is a line of the audit log.
type AuditEntry struct {
	Time    time.Time `json:",omitzero"`
	Node    string    `json:",omitempty"`
	Author  string
	Request string // method and path
	Object  string `json:",omitempty"` // its name then
	Status  int
	// ClaimedBy is who the client says it is, where Author is no user. It is not verified.
	ClaimedBy string `json:",omitempty"`
	// Changes are the fields of a node's spec that an update asked to change.
	Changes []jsondiff.Change `json:",omitempty"`
}

// Lines returns the matches of a search in the logs of tasks.
func (f *Found) Lines(problems []string) Result[Line] {
	lines := []Line{}
	for _, m := range f.Matches {
		lines = append(lines, Line{time.Unix(0, m.Time).UTC(), m.Node, m.Stack, m.Service, m.Task, string(m.Text), m.Stderr})
	}

	result := Result[Line]{Items: lines, More: f.More, Problems: problems}
	// A node that has enough matches skips older lines, so what it has read no longer tells where its logs begin.
	if f.GetOldest() != 0 && !f.More {
		result.Oldest = time.Unix(0, f.GetOldest()).UTC()
	}
	return result
}

// AuditEntries returns the matches of a search in audit logs.
func (f *Found) AuditEntries(problems []string) Result[AuditEntry] {
	entries := []AuditEntry{}
	for _, m := range f.Matches {
		var e AuditEntry
		if json.Unmarshal(m.Text, &e) == nil {
			e.Time, e.Node = time.Unix(0, m.Time).UTC(), m.Node
			entries = append(entries, e)
		}
	}
	return Result[AuditEntry]{Items: entries, More: f.More, Problems: problems}
}
