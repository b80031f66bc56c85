package remote

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	_ "embed" // relay.sh
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"skein/runtime/shellquote"
)

//go:embed relay.sh
var relayScript string

const (
	outputWindow = 64        // chunks of up to 64 KiB that a stream may send ahead of its reader
	inputSlots   = 8         // chunks that may wait on the machine for a stream's command
	maxFrame     = 128 << 10 // bytes that are accepted as one frame from the machine
)

// relay is the client of relay.sh.
type relay struct {
	boundary string // ends each frame from the machine; random, so that no output contains it
	queued   chan struct{}

	mu       sync.Mutex
	requests [][]byte // not written yet; the streams' windows bound them
	streams  map[int]*stream
	lastID   int
	err      error // why the relay has ended
}

func newRelay() *relay {
	r := &relay{boundary: rand.Text(), queued: make(chan struct{}, 1), streams: map[int]*stream{}}
	r.request("boundary=%s window=%d; %s\n", r.boundary, outputWindow, oneLine(relayScript))
	return r
}

// oneLine encodes text for the shell's printf %b.
func oneLine(text string) string {
	return strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(text)
}

// shellLine quotes words for a shell.
func shellLine(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = shellquote.Always(word)
	}
	return strings.Join(quoted, " ")
}

// request never blocks, so a stream can be closed while the network is stalled.
func (r *relay) request(format string, args ...any) {
	request := fmt.Appendf(nil, format, args...)
	r.mu.Lock()
	r.requests = append(r.requests, request)
	r.mu.Unlock()
	offer(r.queued, struct{}{})
}

func (r *relay) writeRequests(to io.Writer, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-r.queued:
		}
		r.mu.Lock()
		requests := r.requests
		r.requests = nil
		r.mu.Unlock()
		for _, request := range requests {
			if _, err := to.Write(request); err != nil {
				return // ssh has ended, which readFrames notices too.
			}
		}
	}
}

// frame is one message from the machine.
type frame struct {
	kind           string
	stream, number int
	body           []byte
}

var errGarbled = errors.New("another program wrote into the session: check what the account's login scripts start in the background")

func readFrame(from *bufio.Reader, boundary string) (frame, error) {
	end := []byte(boundary + "\n")
	var text []byte
	for !bytes.HasSuffix(text, end) {
		line, err := from.ReadSlice('\n')
		if err != nil && err != bufio.ErrBufferFull {
			return frame{}, err
		}
		text = append(text, line...)
		if len(text) > maxFrame {
			return frame{}, errGarbled
		}
	}
	header, body, _ := bytes.Cut(bytes.TrimSuffix(text, end), []byte("\n"))
	f := frame{body: body}
	if _, err := fmt.Sscan(string(header), &f.kind, &f.stream, &f.number); err != nil {
		return frame{}, errGarbled
	}
	return f, nil
}

// readFrames hands frames to their streams until the login ends.
func (r *relay) readFrames(from *bufio.Reader) error {
	for {
		f, err := readFrame(from, r.boundary)
		if err != nil {
			return err
		}
		r.mu.Lock()
		s := r.streams[f.stream]
		if f.kind == "exit" {
			delete(r.streams, f.stream)
		}
		r.mu.Unlock()
		if s != nil && !s.receive(f) {
			return errGarbled
		}
	}
}

// fail ends all streams, once readFrames has returned.
func (r *relay) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
	for _, s := range r.streams {
		s.finish(err)
	}
	clear(r.streams)
}

// open starts a command, and waits until the machine confirms it. The context bounds only that wait.
func (r *relay) open(ctx context.Context, command []string) (*conn, error) {
	r.mu.Lock()
	if r.err != nil {
		defer r.mu.Unlock()
		return nil, r.err
	}
	r.lastID++
	s := newStream(r, r.lastID)
	r.streams[s.id] = s
	r.mu.Unlock()

	r.request("open %d %s\n", s.id, oneLine(shellLine(command...)))
	go s.sendInput()
	go s.deliverOutput()
	var err error
	select {
	case err = <-s.opened:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return s.conn, nil
}
