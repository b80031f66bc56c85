package dockerapi

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/websocket"

	"skein/runtime/errkind"
)

// chosenStreamsMinor is the first API version in which a WebSocket carries only the streams that were asked for.
const chosenStreamsMinor = 42

// containerAttachWebSocket is containerAttach in binary messages. Standard output and error are not distinguished.
func (h *handlers) containerAttachWebSocket(w http.ResponseWriter, r *http.Request) error {
	c, o, err := readAttach(r, h.Containers)
	if err != nil {
		return err
	}
	if err := checkWebSocket(r); err != nil {
		return err
	}
	if apiMinor(r) < chosenStreamsMinor {
		o.Stdin, o.Stdout, o.Stderr = true, true, true
	}
	o.Stdin = o.Stdin && c.Config != nil && c.Config.OpenStdin

	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	process, client := net.Pipe()
	defer client.Close()
	ready := make(chan error, 2) // the streams are joined; the attach has ended
	o.Attached = sync.OnceFunc(func() { ready <- nil })
	wg.Go(func() {
		defer process.Close()
		ready <- h.Containers.ContainerAttach(ctx, c.ID, o, streams(process, process, true, o.Stdin, o.Stdout, o.Stderr))
	})
	if !o.Logs { // the log comes before the streams are joined, and needs a reader
		if err := <-ready; err != nil {
			return err
		}
	}
	input := io.Discard // still read: its end says that the client is gone
	if o.Stdin {
		input = client
	}
	websocket.Server{Handler: func(ws *websocket.Conn) {
		defer ws.Close()
		defer context.AfterFunc(ctx, func() { _ = ws.SetDeadline(time.Now()) })()
		ws.PayloadType = websocket.BinaryFrame
		wg.Go(func() {
			_, _ = io.Copy(input, ws)
			cancel()
			client.Close()
		})
		_, _ = io.Copy(ws, client)
	}}.ServeHTTP(hijacker{w}, r)
	return nil
}

func checkWebSocket(r *http.Request) error {
	if r.ProtoMajor != 1 || !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return errkind.Invalid("attach/ws needs a WebSocket: ask for the upgrade over HTTP/1.1, or use POST /containers/{id}/attach")
	}
	// A browser shows its client certificate for any page that opens a WebSocket.
	origin := r.Header.Get("Origin")
	if _, host, _ := strings.Cut(origin, "://"); r.TLS != nil && origin != "" && host != r.Host {
		return errkind.Denied("a WebSocket from origin %q is refused: send no Origin, or https://%s", origin, r.Host)
	}
	return nil
}

// hijacker offers Hijack as a method: package websocket does not unwrap writers.
type hijacker struct{ http.ResponseWriter }

func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(h.ResponseWriter).Hijack()
}
