package ui

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/google/shlex"
	"github.com/moby/moby/client"
	"golang.org/x/net/websocket"

	"skein/runtime/errkind"
)

// changePause gathers the changes of a busy cluster into one notice.
const changePause = 200 * time.Millisecond

// socket serves a WebSocket: a browser has only six plain connections to a host for all its tabs. What serve writes goes out in binary
// messages. A last message of text has its error, and is empty if there is none.
func socket(serve func(*server, *http.Request, *websocket.Conn) error) route {
	return func(s *server, w http.ResponseWriter, r *http.Request) error {
		websocket.Server{Handler: func(ws *websocket.Conn) { // the guard has checked the origin
			defer ws.Close()
			defer context.AfterFunc(r.Context(), func() { _ = ws.SetDeadline(time.Now()) })()
			ws.PayloadType, ws.MaxPayloadBytes = websocket.BinaryFrame, maxJSON
			last := ""
			if err := serve(s, r, ws); err != nil {
				last = err.Error()
			}
			_ = websocket.Message.Send(ws, last) // fails when the browser is gone
		}}.ServeHTTP(w, r)
		return nil
	}
}

// whileOpen returns a context that ends with a socket from which nothing is expected.
func whileOpen(r *http.Request, ws *websocket.Conn) context.Context {
	ctx, cancel := context.WithCancel(r.Context())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, ws)
	}()
	return ctx
}

// follow sends a stream of the daemon.
func (s *server) follow(r *http.Request, ws *websocket.Conn) error {
	path, err := daemonPath(r)
	if err != nil {
		return err
	}
	answer, err := s.ask(whileOpen(r, ws), http.MethodGet, path, nil, nil)
	if err != nil {
		return err
	}
	defer answer.Close()
	_, err = io.Copy(ws, answer)
	return err
}

// changes sends the version of the cluster's state whenever there is a new one. Docker's events say nothing of tasks or deploys.
func (s *server) changes(r *http.Request, ws *websocket.Conn) error {
	ctx := whileOpen(r, ws)
	for seen := uint64(0); ; time.Sleep(changePause) {
		var now struct{ Version uint64 }
		if err := s.get(ctx, fmt.Sprint("/skein/changes?after=", seen), &now); err != nil {
			return err
		}
		if now.Version == seen {
			continue
		}
		seen = now.Version
		if _, err := fmt.Fprintln(ws, seen); err != nil {
			return err
		}
	}
}

// terminalInput is what a terminal sends: typed text, or its size. The size comes first.
type terminalInput struct {
	Text          string
	Rows, Columns uint
}

// terminal runs the query's command in a container, as exec -it does.
func (s *server) terminal(r *http.Request, ws *websocket.Conn) error {
	ctx, query := r.Context(), r.URL.Query()
	var first terminalInput
	if err := websocket.JSON.Receive(ws, &first); err != nil {
		return err
	}
	command, err := shlex.Split(query.Get("command"))
	if err != nil || len(command) == 0 {
		return errkind.Invalid("invalid command %.100q: want a program and its arguments, with all quotes closed", query.Get("command"))
	}
	size := client.ConsoleSize{Height: first.Rows, Width: first.Columns}
	exec, err := s.docker.ExecCreate(ctx, r.PathValue("id"), client.ExecCreateOptions{
		Cmd: command, Env: []string{"TERM=" + query.Get("term")}, TTY: true, ConsoleSize: size, AttachStdin: true, AttachStdout: true, AttachStderr: true,
	})
	if err != nil {
		return err
	}
	process, err := s.docker.ExecAttach(ctx, exec.ID, client.ExecAttachOptions{TTY: true, ConsoleSize: size})
	if err != nil {
		return err
	}
	defer process.Close()
	defer context.AfterFunc(ctx, process.Close)()
	go func() { // ends with the socket
		defer process.Close()
		s.typeInto(ctx, exec.ID, process.Conn, ws)
	}()
	if _, err := io.Copy(ws, process.Reader); err != nil {
		return err
	}
	ended, err := s.docker.ExecInspect(ctx, exec.ID, client.ExecInspectOptions{})
	if err == nil && ended.ExitCode != 0 {
		return fmt.Errorf("the command ended with exit code %d", ended.ExitCode)
	}
	return err
}

func (s *server) typeInto(ctx context.Context, exec string, process io.Writer, ws *websocket.Conn) {
	for {
		var in terminalInput
		if websocket.JSON.Receive(ws, &in) != nil {
			return
		}
		if in.Rows > 0 {
			_, _ = s.docker.ExecResize(ctx, exec, client.ExecResizeOptions{Height: in.Rows, Width: in.Columns}) // it may have ended
		} else if _, err := io.WriteString(process, in.Text); err != nil {
			return
		}
	}
}
