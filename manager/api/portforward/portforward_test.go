package portforward

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

func pair(t *testing.T) (a, b *net.TCPConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err == nil {
		defer l.Close()
		a, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	}
	if err == nil {
		b, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	_ = a.SetDeadline(time.Now().Add(time.Minute))
	return a, b
}

// forwarded returns a program on the client's machine, a server in a container, the stream between them, and the result of Join.
func forwarded(t *testing.T) (program, server, stream *net.TCPConn, joined <-chan error) {
	program, accepted := pair(t)
	server, dialled := pair(t)
	near, far := pair(t)
	result := make(chan error, 1)
	go Serve(dialled, far)
	go func() { result <- Join(accepted, near) }()
	return program, server, far, result
}

func TestAnswerFollowsTheEndOfTheQuestion(t *testing.T) {
	program, server, _, joined := forwarded(t)
	sent := make([]byte, 3<<20)
	rand.Read(sent)
	go func() {
		question, _ := io.ReadAll(server)
		_, _ = server.Write(question)
		server.Close()
	}()
	_, _ = program.Write(sent)
	_ = program.CloseWrite()
	got, err := io.ReadAll(program)
	if err = errors.Join(err, <-joined); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d of %d bytes: %v", len(got), len(sent), err)
	}
}

// A dump that breaks off must not look whole.
func TestCutIsAReset(t *testing.T) {
	for _, cut := range []string{"server", "stream"} {
		program, server, stream, joined := forwarded(t)
		if cut == "server" {
			_ = server.SetLinger(0)
			server.Close()
		} else {
			stream.Close()
		}
		if _, err := io.ReadAll(program); !errors.Is(err, syscall.ECONNRESET) || <-joined != ErrCut {
			t.Errorf("the %s is cut: the program reads %v", cut, err)
		}
	}
}
