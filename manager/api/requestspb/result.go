// Package requestspb has what nodes, managers and clients say to each other about recent HTTP requests.
package requestspb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative requests.proto

import "time"

// Result has recent requests, or their sums, and says what they cover.
type Result struct {
	// Requests are in order of time. Those before Since are the ones that a node still has, such as the last errors.
	Requests []Request `json:",omitempty"`
	// Sums are in order of their time at tasks, the largest first. The one without a key is last.
	Sums []Sum `json:",omitempty"`
	// Cuts are the paths with responses that a drain has cut in the last five minutes, or in the period that was asked for if that is
	// shorter. They cover more than Requests do. A query with a cursor or an HTTP status gets none.
	Cuts []PathCuts `json:",omitempty"`

	// Since is the start of the period of which no request is left out.
	Since time.Time
	Until time.Time
	// Nodes have answered.
	Nodes []string
	// StartedLater are the nodes whose sums begin after Since, with the start of their daemon.
	StartedLater []string `json:",omitempty"`
	// Problems name the nodes whose requests are missing, with the cause.
	Problems []string `json:",omitempty"`

	// Cursor, as the parameter "after", asks for the requests that follow these.
	Cursor string `json:",omitempty"`
	// Missed are the nodes of which requests since the given cursor may be left out.
	Missed []string `json:",omitempty"`
}

// Request is one request to a route.
type Request struct {
	// Time is the end of the response.
	Time     time.Time
	Duration time.Duration
	Status   int
	// BrokeOff is set if the task sent only a part of the body.
	BrokeOff bool `json:",omitempty"`
	// Cut is set if the response ended early because its task was being stopped. That is no error.
	Cut CutKind `json:",omitempty"`
	// Shed is set if the queue refused the request because of overload.
	Shed   bool
	Method string
	Host   string
	Path   string
	// Client is a network, or an address if the route has an access log.
	Client  string
	Service string
	// Task is a name such as shop_web.2, or the id of a task that was removed. It is empty if no task was tried.
	Task string
	// Node has received the request.
	Node string
}

// CutKind is what a drain has cut: "websocket", "stream" or "response".
type CutKind string

// The kinds. Each ends by other settings.
const (
	// CutWebSocket is a WebSocket, or another upgraded connection.
	CutWebSocket CutKind = "websocket"
	// CutStream is an event stream by GET, or a gRPC stream.
	CutStream CutKind = "stream"
	// CutResponse is any other response, such as a download or the stream that responds to a POST.
	CutResponse CutKind = "response"
)

// PathCuts counts the responses for one path that a drain has cut, by their kind.
type PathCuts struct {
	// Key is the host with the path. It is empty for all further paths.
	Key        string
	WebSockets uint64
	Streams    uint64
	Responses  uint64
}

// Sum counts the requests for one path, or of one client.
type Sum struct {
	// Key is the host with the path, or the client. It is empty for the requests that are in no other sum.
	Key      string
	Requests uint64
	// Errors got a 5xx or a part of a body, or their client gave up. They do not include Shed.
	Errors  uint64
	Shed    uint64
	Total   time.Duration
	Mean    time.Duration
	Longest time.Duration

	// TotalAtTask is the part of Total that was spent at tasks, without the wait in the queue.
	TotalAtTask *time.Duration `json:",omitempty"`
	// MeanAtTask is the mean of that time among the requests that reached a task.
	MeanAtTask *time.Duration `json:",omitempty"`

	// Cut counts the responses that a drain has cut.
	Cut uint64 `json:",omitempty"`

	// Revision is set if several versions of the path's service have responded in the period. Each then has a sum of its own, named by
	// the first of its revisions that has responded. Requests that reached no task are in a sum without one.
	Revision uint64 `json:",omitempty"`
}
