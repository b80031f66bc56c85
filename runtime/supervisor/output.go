package supervisor

import (
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/logs"
)

const (
	// queuedChunks bounds what waits for a slow client while the process runs. Beyond it, the process waits.
	queuedChunks = 16
	// stallLimit is how long a container's first process waits for a client before that client is dropped. An exec waits without a limit.
	stallLimit = 30 * time.Second
	// pauseLimit takes its place for a client that may pause, as a dump does that is piped into a database which builds an index.
	pauseLimit = 10 * time.Minute
	// restLimit bounds the bytes that are kept for a slow client after the process has ended. It is twice what two pipes of the largest
	// usual size hold, so only a background process that goes on writing reaches it.
	restLimit = 4 << 20
)

// chunk is output on its way to a client.
type chunk struct {
	kind byte
	data []byte
}

// subscriber is one attached client.
type subscriber struct {
	stdout, stderr bool
	patience       time.Duration // stallLimit or pauseLimit
	chunks         chan chunk
	late           []chunk       // while the reading is interrupted: what comes after chunks
	gone           chan struct{} // closed by the client's side
	cut            func()        // ends the client's connection
	beforeStart    bool          // it has attached before the container was started
	missedStart    bool          // it came too late for the beginning of held output

	// rest is what did not fit into chunks after the process had ended. The client reads it once chunks is closed.
	rest      []chunk
	restBytes int
}

// stream is one descriptor that output is read from.
type stream struct {
	f     *os.File
	kind  byte
	log   *logs.Stream // nil: none is kept
	ended bool
}

// streamName is the name of a kind of output in logs.
func streamName(kind byte) string {
	if kind == frameStderr {
		return "stderr"
	}
	return "stdout"
}

// output carries a process's output to its log and to attached clients. Reading starts at once, or, when held, with the first client
// or release: so nothing of a short command is lost before its caller has attached.
type output struct {
	pool *sync.Pool
	halt *halt // interrupts the reading, everything read being passed on
	// patient is set for an exec. Its output has no log, so a client that is dropped could never get it.
	patient bool

	mu             sync.Mutex
	subs           map[*subscriber]bool
	ended          bool
	stopped        bool
	start          chan struct{} // closed when reading may begin
	begun          bool
	starterDropped bool          // a client that had attached before the start was dropped
	awaited        bool          // it was held for a first client, who has not come yet
	missed         bool          // output was discarded before that client came
	hurry          chan struct{} // closed when clients are not waited for any more: what they have no room for is set aside
	done           chan struct{} // closed when all streams ended
	streams        []*stream
}

// newOutput returns the output of the process with this exec id, which is empty for a container's first process.
func (s *server) newOutput(execID string, held bool) *output {
	o := &output{
		pool: s.buffers, halt: s.pumps, patient: execID != "", awaited: held,
		subs: map[*subscriber]bool{}, start: make(chan struct{}), hurry: make(chan struct{}), done: make(chan struct{}),
	}
	if !held {
		o.release()
	}
	return o
}

func (o *output) release() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.begun {
		o.begun = true
		close(o.start)
	}
}

// begunReading says whether output is being read already.
func (o *output) begunReading() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.begun
}

// add gives it a descriptor to read from, which it owns; nil is passed over. rest is the beginning of a line read earlier.
func (o *output) add(f *os.File, kind byte, log *logs.Writer, rest []byte) {
	if f == nil {
		return
	}
	s := &stream{f: f, kind: kind}
	if log != nil {
		s.log = log.Stream(streamName(kind), rest)
	}
	o.streams = append(o.streams, s)
}

// pump starts reading what was added.
func (o *output) pump() {
	if len(o.streams) == 0 {
		o.finish()
	}
	for _, s := range o.streams {
		o.halt.Join()
		go func() {
			defer o.halt.Leave()
			o.copy(s)
			s.f.Close()
			o.mu.Lock()
			s.ended = true
			last := !slices.ContainsFunc(o.streams, func(s *stream) bool { return !s.ended })
			o.mu.Unlock()
			if last {
				o.finish()
			}
		}()
	}
}

func (o *output) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended {
		return
	}
	o.ended = true
	for s := range o.subs {
		close(s.chunks)
	}
	o.subs = nil
	close(o.done)
}

// stop ends reading, for output that nobody can write to any more or that shall not be waited for.
func (o *output) stop() {
	o.release()
	o.mu.Lock()
	o.stopped = true
	o.mu.Unlock()
	o.wake()
}

// wake makes those notice a stop or an interruption that wait for output.
func (o *output) wake() {
	for _, s := range o.streams {
		_ = s.f.SetReadDeadline(time.Unix(1, 0))
	}
}

func (o *output) isStopped() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.stopped
}

func (o *output) copy(s *stream) {
	if s.log != nil {
		defer s.log.Close()
	}
	for waiting := true; waiting; {
		select {
		case <-o.start:
			waiting = false
		case <-o.halt.Asked():
			o.halt.Park()
		}
	}
	rc, err := s.f.SyscallConn()
	if err != nil {
		return
	}
	for {
		b, n, err := o.read(rc)
		if n > 0 {
			o.deliver(s, (*b)[:n])
		}
		o.pool.Put(b)
		if errors.Is(err, os.ErrDeadlineExceeded) && !o.isStopped() {
			o.halt.Park()
			if _ = s.f.SetReadDeadline(time.Time{}); !o.isStopped() {
				continue
			}
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			o.copyBuffered(s, rc)
			return
		}
		if err != nil || n == 0 {
			return // end of file; a terminal ends with EIO
		}
	}
}

// copyBuffered passes on what a stream holds when reading is stopped. On a stalled machine that may still be the process's own output.
func (o *output) copyBuffered(s *stream, rc syscall.RawConn) {
	b := o.pool.Get().(*[]byte)
	defer o.pool.Put(b)
	for total := 0; total < restLimit/2; {
		n := 0
		_ = rc.Control(func(fd uintptr) { n, _ = unix.Read(int(fd), *b) }) // the descriptor does not block, and any error is the end
		if n <= 0 {
			return
		}
		o.deliver(s, (*b)[:n])
		total += n
	}
}

func (o *output) deliver(s *stream, b []byte) {
	if s.log != nil {
		_, _ = s.log.Write(b)
	}
	o.broadcast(s.kind, b)
}

// read waits without holding a buffer.
func (o *output) read(rc interface {
	Read(func(uintptr) bool) error
}) (b *[]byte, n int, err error) {
	werr := rc.Read(func(fd uintptr) bool {
		b = o.pool.Get().(*[]byte)
		for {
			n, err = unix.Read(int(fd), *b)
			if !errors.Is(err, unix.EINTR) {
				break
			}
		}
		if errors.Is(err, unix.EAGAIN) {
			o.pool.Put(b)
			b = nil
			return false
		}
		return true
	})
	if b == nil {
		b = o.pool.Get().(*[]byte)
	}
	if werr != nil {
		err = werr
	}
	return b, max(n, 0), err
}

func (o *output) broadcast(kind byte, b []byte) {
	o.mu.Lock()
	if o.awaited {
		o.missed = true
	}
	subs := make([]*subscriber, 0, len(o.subs))
	for s := range o.subs {
		if kind == frameStdout && s.stdout || kind == frameStderr && s.stderr {
			subs = append(subs, s)
		}
	}
	o.mu.Unlock()
	if len(subs) == 0 {
		return
	}
	c := chunk{kind, append([]byte(nil), b...)}
	for i, s := range subs {
		for !o.send(s, c) {
			o.setLate(subs[i:], c, true)
			o.halt.Park()
			o.setLate(subs[i:], c, false)
		}
	}
}

// send gives a client a chunk, or drops the client; false: neither, the reading shall be interrupted.
func (o *output) send(s *subscriber, c chunk) bool {
	if o.hasRest(s) { // the chunk must not overtake it
		o.setAside(s, c)
		return true
	}
	select {
	case s.chunks <- c:
		return true
	case <-s.gone:
		return true
	default:
	}
	var stalled <-chan time.Time
	if !o.patient {
		stalled = time.After(s.patience)
	}
	select {
	case s.chunks <- c:
	case <-s.gone:
	case <-o.halt.Asked():
		return false
	case <-o.hurry:
		o.setAside(s, c)
	case <-stalled:
		o.drop(s)
	}
	return true
}

func (o *output) hasRest(s *subscriber) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return s.restBytes > 0
}

// setAside keeps a chunk for a slow client, so that the end of the process is recorded without waiting for that client.
func (o *output) setAside(s *subscriber, c chunk) {
	o.mu.Lock()
	s.restBytes += len(c.data)
	fits := s.restBytes <= restLimit
	if fits {
		s.rest = append(s.rest, c)
	}
	o.mu.Unlock()
	if !fits {
		o.drop(s)
	}
}

// setLate notes, while the reading is interrupted, which clients a chunk is still to be given to.
func (o *output) setLate(subs []*subscriber, c chunk, late bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range subs {
		if late {
			s.late = append(s.late, c)
		} else {
			s.late = slices.DeleteFunc(s.late, func(x chunk) bool { return x.kind == c.kind })
		}
	}
}

// drop ends a client that is too slow. It gets no final frame, and so learns that its output is incomplete.
func (o *output) drop(s *subscriber) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.subs[s] {
		delete(o.subs, s)
		s.cut()
		o.starterDropped = o.starterDropped || s.beforeStart
	}
}

// markStart notes which clients have attached before the container starts.
func (o *output) markStart() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for s := range o.subs {
		s.beforeStart = true
	}
}

func (o *output) droppedStarter() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.starterDropped
}

// subscribe adds a client; its channel is closed at the end of the output.
func (o *output) subscribe(r *request, cut func()) *subscriber {
	s := &subscriber{stdout: r.Stdout, stderr: r.Stderr, patience: stallLimit, cut: cut, chunks: make(chan chunk, queuedChunks), gone: make(chan struct{})}
	if r.MayPause {
		s.patience = pauseLimit
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	s.missedStart = o.awaited && o.missed
	o.awaited = false
	if o.ended {
		close(s.chunks)
	} else {
		o.subs[s] = true
	}
	return s
}

func (o *output) unsubscribe(s *subscriber) {
	close(s.gone)
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.subs, s)
}

// logConfig is the log that a container's configuration asks for.
func logConfig(cfg *runtime.Config) logs.Config {
	return logs.Config{Path: cfg.LogPath, Format: cfg.LogFormat, MaxSize: cfg.LogMaxSize, MaxFiles: cfg.LogMaxFiles,
		Compress: cfg.LogCompress, NonBlocking: cfg.LogNonBlocking, MaxBuffer: cfg.LogBufferSize}
}

// openLog opens it, if there is one.
func (c *container) openLog() error {
	if c.cfg.LogPath == "" {
		return nil
	}
	w, err := logs.Open(logConfig(&c.cfg))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = w
	return err
}

func newPool() *sync.Pool {
	return &sync.Pool{New: func() any { b := make([]byte, maxChunk); return &b }}
}
