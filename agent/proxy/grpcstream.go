package proxy

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// A drain ends a gRPC stream between two messages, with the status UNAVAILABLE. Clients report a reset or half a message as INTERNAL,
// after which few of them call again.

const (
	// messageGrace is how long a drain waits for a message that is on its way.
	messageGrace = 5 * time.Second

	grpcUnavailable = "14"
	drainMessage    = "the server is stopping; call again"
)

// awaitsGRPCStatus reports whether the response consists of gRPC messages and a trailer.
func (x *exchange) awaitsGRPCStatus() bool {
	header := x.answer.Header
	isGRPC := x.grpc && strings.HasPrefix(header.Get("Content-Type"), "application/grpc")
	return isGRPC && x.answer.StatusCode == http.StatusOK && header["Grpc-Status"] == nil
}

// followGRPCStream wraps the response's body, and returns the function that ends it for a drain.
func (x *exchange) followGRPCStream() (end func()) {
	stream := &grpcStream{ReadCloser: x.answer.Body, task: x.backend, upload: x.body, cancel: x.cancel}
	x.grpcStream = stream
	x.answer.Body = stream
	return stream.drain
}

// grpcStream is the body of a gRPC response.
type grpcStream struct {
	io.ReadCloser
	task   *backend
	upload *requestBody // nil: there is none
	cancel func()
	wasCut bool // a drain has ended it; only for the handler's goroutine

	mu         sync.Mutex
	position   messagePosition
	isDraining bool
}

// drain ends the stream after its current message.
func (s *grpcStream) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.isDraining = true
	if s.position.isBetweenMessages() {
		s.disconnect()
	} else {
		time.AfterFunc(messageGrace, s.disconnect)
	}
}

// disconnect ends the call to the task, and with it a Read that waits.
func (s *grpcStream) disconnect() {
	s.cancel()
	if s.upload != nil {
		s.upload.Close() // The transport does not notice the cancellation while it waits for the client's next message.
	}
}

// Read implements io.Reader.
func (s *grpcStream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	if err == io.EOF {
		return n, err // The task has sent its own status.
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	passed := 0
	for passed < n && !s.isDrained() {
		passed += s.position.advance(p[passed:n])
	}

	// A task can also stop before the proxy ends its streams.
	isClientsFault := err != nil && s.upload != nil && s.upload.fault() != nil
	brokeInDrain := err != nil && !isClientsFault && s.task.retired.Load()
	if s.isDrained() || brokeInDrain {
		s.wasCut = true
		return passed, io.EOF
	}
	return n, err
}

func (s *grpcStream) isDrained() bool { return s.isDraining && s.position.isBetweenMessages() }

// addTrailer gives the client the status of a stream that was cut. In the task's own trailer it would count as an error of its version.
func (s *grpcStream) addTrailer(toClient http.Header) {
	if s.wasCut {
		toClient.Set(http.TrailerPrefix+"Grpc-Status", grpcUnavailable)
		toClient.Set(http.TrailerPrefix+"Grpc-Message", drainMessage)
	}
}

// messagePosition follows gRPC's framing: one byte of flags, four of length, and the payload.
type messagePosition struct {
	prefix      [5]byte
	prefixRead  int
	payloadLeft int64
}

func (m *messagePosition) isBetweenMessages() bool { return m.prefixRead == 0 && m.payloadLeft == 0 }

// advance moves over data, at most to the end of the current prefix or payload, and returns the number of bytes.
func (m *messagePosition) advance(data []byte) int {
	if m.payloadLeft > 0 {
		n := min(m.payloadLeft, int64(len(data)))
		m.payloadLeft -= n
		return int(n)
	}

	n := copy(m.prefix[m.prefixRead:], data)
	m.prefixRead += n
	if m.prefixRead == len(m.prefix) {
		m.prefixRead = 0
		m.payloadLeft = int64(binary.BigEndian.Uint32(m.prefix[1:]))
	}
	return n
}
