package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/net/websocket"

	"skein/cmd/cli/apps"
	"skein/runtime/errkind"
)

const (
	// lineStamp has a fixed width, so that the browser can compare times as text. Its own times end at milliseconds.
	lineStamp = "2006-01-02T15:04:05.000000000Z"
	// maxLineBytes holds the 4,000 characters that the page shows of a line.
	maxLineBytes = 16_000
)

// logLine is one message of a log's socket.
type logLine struct {
	Stamp    string
	Task     string `json:",omitempty"`
	IsNotice bool   `json:",omitempty"`
	Text     string
}

func (s *server) serviceLog(r *http.Request, ws *websocket.Conn) error {
	return s.sendLog(r, ws, apps.Log{})
}

func (s *server) taskLog(r *http.Request, ws *websocket.Conn) error {
	endStates := []swarm.TaskState{
		swarm.TaskStateComplete, swarm.TaskStateShutdown, swarm.TaskStateFailed, swarm.TaskStateRejected, swarm.TaskStateRemove, swarm.TaskStateOrphaned,
	}
	return s.sendLog(r, ws, apps.Log{HasEnded: func(ctx context.Context) bool {
		var task swarm.Task
		err := s.get(ctx, "/tasks/"+url.PathEscape(r.PathValue("id")), &task)
		return err == nil && slices.Contains(endStates, task.Status.State)
	}})
}

func (s *server) containerLog(r *http.Request, ws *websocket.Conn) error {
	return s.sendLog(r, ws, apps.Log{OfContainer: true, HasEnded: func(ctx context.Context) bool {
		var inspected struct{ State container.State }
		err := s.get(ctx, "/containers/"+url.PathEscape(r.PathValue("id"))+"/json", &inspected)
		return err == nil && !inspected.State.Running
	}})
}

// sendLog sends the lines that the query's follow, tail and since ask for.
func (s *server) sendLog(r *http.Request, ws *websocket.Conn, log apps.Log) error {
	target, err := daemonPath(r)
	if err != nil {
		return err
	}
	path, _, _ := strings.Cut(target, "?")
	log.Open = func(ctx context.Context, query url.Values) (io.ReadCloser, error) {
		return s.ask(ctx, http.MethodGet, path+"?"+query.Encode(), nil, nil)
	}

	query := r.URL.Query()
	log.Follow = query.Get("follow") == "true"
	log.Since = query.Get("since")
	log.Tail, err = strconv.Atoi(cmp.Or(query.Get("tail"), "-1"))
	if err != nil {
		return errkind.Invalid("invalid tail %.50q: want a number of lines", query.Get("tail"))
	}

	messages := json.NewEncoder(ws)
	return log.Read(whileOpen(r, ws), func(e apps.LogEntry) error {
		text := e.Text[:min(len(e.Text), maxLineBytes)]
		return messages.Encode(logLine{Stamp: e.Time.UTC().Format(lineStamp), Task: e.Task, IsNotice: e.IsNotice, Text: string(text)})
	})
}
