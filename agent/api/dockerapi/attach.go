package dockerapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi/conns"
	"skein/manager/api/console"
	"skein/runtime/errkind"
)

func (h *handlers) execRoutes() []route {
	return []route{
		{"POST /containers/{id}/exec", h.execCreate},
		{"POST /exec/{id}/start", h.execStart},
		{"GET /exec/{id}/json", h.execInspect},
		{"POST /exec/{id}/resize", h.execResize},
	}
}

// containerAttach joins a client to a container's streams. The client is told to go on when the streams are joined, not before: it may
// start the container at once, and the first words must not be lost.
func (h *handlers) containerAttach(w http.ResponseWriter, r *http.Request) error {
	c, o, err := readAttach(r, h.Containers)
	if err != nil {
		return err
	}
	wantsReceipt := boolQuery(r.URL.Query(), console.ReceiptQuery)
	tty := c.Config != nil && c.Config.Tty && !wantsReceipt
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	lc := &lazyConn{ready: make(chan struct{}), open: func() (*hijacked, error) {
		conn, err := hijack(w, r, streamType(r, tty))
		if err != nil {
			cancel() // the client is gone already: nobody else would tell the backend
			return nil, err
		}
		go conns.WatchHangup(ctx, conn.conn, o.Stdin, conn.ended, cancel)
		// A reader that stalls must not hold up a daemon that shuts down.
		context.AfterFunc(ctx, func() { _ = conn.conn.SetWriteDeadline(time.Now().Add(lastWordsWait)) })
		return conn, nil
	}}
	o.Attached = func() { _, _ = lc.get() }
	if wantsReceipt {
		frames := frameWriter{new(sync.Mutex), lc, console.ReceiptStream}
		o.Receipt = func(receipt console.Receipt) { _, _ = frames.Write([]byte{byte(receipt)}) } // The client notices if it is missing.
	}
	err = h.Containers.ContainerAttach(ctx, c.ID, o, streams(lc, lc, tty, o.Stdin, o.Stdout, o.Stderr))
	if err != nil && lc.refuse(err) {
		return err
	}
	conn, openErr := lc.get()
	if openErr != nil {
		return openErr
	}
	defer conn.close()
	if err != nil && !errors.Is(err, context.Canceled) {
		h.Logger.Debug("attach ended", "container", c.ID, "err", err)
	}
	conns.AwaitSent(ctx, conn.conn)
	return nil
}

// readAttach returns the container and the streams that an attach asks for.
func readAttach(r *http.Request, backend Containers) (c container.InspectResponse, o AttachOptions, err error) {
	ref, err := pathRef(r, "id")
	if err == nil {
		c, err = backend.ContainerInspect(r.Context(), ref, false)
	}
	q := r.URL.Query()
	return c, AttachOptions{
		Stdin: boolQuery(q, "stdin"), Stdout: boolQuery(q, "stdout"), Stderr: boolQuery(q, "stderr"),
		Logs: boolQuery(q, "logs"), Stream: boolQuery(q, "stream"), DetachKeys: q.Get("detachKeys"),
	}, err
}

// lazyConn takes the connection over when the container's streams are joined or first written to. Readers wait for that.
type lazyConn struct {
	once  sync.Once
	open  func() (*hijacked, error)
	ready chan struct{} // closed once conn and err are set
	conn  *hijacked
	err   error
}

func (l *lazyConn) get() (*hijacked, error) {
	l.once.Do(func() {
		defer close(l.ready)
		l.conn, l.err = l.open()
	})
	return l.conn, l.err
}

// refuse makes a connection that was not taken over stay so. It reports whether it was in time.
func (l *lazyConn) refuse(err error) (inTime bool) {
	l.once.Do(func() {
		defer close(l.ready)
		l.err, inTime = err, true
	})
	return inTime
}

func (l *lazyConn) Read(p []byte) (int, error) {
	<-l.ready
	if l.err != nil {
		return 0, l.err
	}
	return l.conn.in.Read(p)
}

func (l *lazyConn) Write(p []byte) (int, error) {
	c, err := l.get()
	if err != nil {
		return 0, err
	}
	return c.conn.Write(p)
}

func (h *handlers) execCreate(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	var req container.ExecCreateRequest
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	if len(req.Cmd) == 0 {
		return errkind.Invalid("No exec command specified")
	}
	id, err := h.Containers.ExecCreate(r.Context(), ref, req)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, container.ExecCreateResponse{ID: id})
}

func (h *handlers) execStart(w http.ResponseWriter, r *http.Request) error {
	id, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	var req container.ExecStartRequest
	if err := readOptionalJSON(w, r, &req); err != nil {
		return err
	}
	ex, err := h.Containers.ExecInspect(r.Context(), id)
	if err != nil {
		return err
	}
	switch {
	case ex.Running:
		return errkind.Conflict("Error: Exec command %s is already running", id)
	case ex.ExitCode != nil:
		return errkind.Conflict("Error: Exec command %s has already run", id)
	}
	if err := h.Containers.ExecCheck(r.Context(), id); err != nil {
		return err
	}
	if req.Detach {
		if err := h.Containers.ExecStart(r.Context(), id, req, Streams{}); err != nil {
			return err
		}
		w.WriteHeader(http.StatusOK)
		return nil
	}
	conn, err := hijack(w, r, streamType(r, req.Tty))
	if err != nil {
		return err
	}
	defer conn.close()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go conns.WatchHangup(ctx, conn.conn, ex.OpenStdin, conn.ended, cancel)
	// A reader that stalls must not hold up a daemon that shuts down.
	defer context.AfterFunc(ctx, func() { _ = conn.conn.SetWriteDeadline(time.Now().Add(lastWordsWait)) })()
	s := streams(conn.in, conn.conn, req.Tty, ex.OpenStdin, ex.OpenStdout, ex.OpenStderr)
	if !isRelayed(r) { // a node that relays may have died, while its client still waits
		s.ClientLeft = func() bool { return conns.HasHungUp(conn.conn) }
	}
	if err := h.Containers.ExecStart(ctx, id, req, s); err != nil {
		writeExecError(conn.conn, req.Tty, err)
		h.Logger.Debug("exec ended", "exec", id, "err", err)
	}
	conns.AwaitSent(ctx, conn.conn)
	return nil
}

// lastWordsWait is how long an attach or exec that is cancelled may still write to its client.
const lastWordsWait = time.Second

// writeExecError tells the client why an exec has failed. The exit code is in the exec's record.
func writeExecError(conn io.Writer, tty bool, err error) {
	out := streams(nil, conn, tty, false, true, true)
	_, text := statusOf(err)
	switch {
	case !errors.Is(err, ErrOutputLost):
		_, _ = io.WriteString(out.Stdout, text+"\r\n") // The command has not run, and Docker says so there.
	case !tty: // A terminal has only one stream, where the text would pass for output of the command.
		_, _ = io.WriteString(out.Stderr, text+"\r\n")
	}
}

func (h *handlers) execInspect(w http.ResponseWriter, r *http.Request) error {
	id, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	ex, err := h.Containers.ExecInspect(r.Context(), id)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, ex)
}

func (h *handlers) execResize(w http.ResponseWriter, r *http.Request) error {
	id, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	rows, cols, err := sizeQuery(r)
	if err != nil {
		return err
	}
	return h.Containers.ExecResize(r.Context(), id, rows, cols)
}
