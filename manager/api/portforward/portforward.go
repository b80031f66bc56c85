// Package portforward carries one TCP connection over a stream of the API, for skein port-forward. Both ends use it.
//
// The bytes travel in frames: a length of two bytes, then the data. An empty frame ends its direction, and a stream that ends without one is
// a reset. The stream's own half close would not do: relays and SSH end it with the first direction, and cannot tell an end from a failure.
package portforward

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
)

// Verb follows /containers/{id}; the query has the port. A request that asks for no upgrade only checks that it would be allowed.
const Verb = "/port-forward"

const (
	headerLen = 2
	maxFrame  = 32 << 10
)

// ErrCut is the error of a stream that ended before the connection at its other end did.
var ErrCut = errors.New("the connection was cut")

// Serve joins a container's connection and a stream until both directions have ended or one has failed. It closes both.
func Serve(conn *net.TCPConn, stream io.ReadWriteCloser) {
	drained, _ := join(conn, stream) // the client learns of a failure by the stream's end
	stream.Close()
	<-drained
}

// Join is Serve for the client. It leaves the first close to the daemon, which takes a client that is gone for a reset and may still have
// its last bytes to deliver.
func Join(conn *net.TCPConn, stream io.ReadWriteCloser) error {
	drained, err := join(conn, stream)
	if err != nil {
		stream.Close()
	}
	<-drained
	stream.Close()
	return err
}

// join copies both ways and closes conn. drained is closed when the stream has ended.
func join(conn *net.TCPConn, stream io.ReadWriteCloser) (drained <-chan struct{}, _ error) {
	defer conn.Close()
	sent, ended := make(chan error, 1), make(chan struct{})
	go func() { sent <- send(stream, conn) }()
	err := receive(conn, stream)
	if err == ErrCut {
		_ = conn.SetLinger(0)
	}
	go func() { // a peer that is gone ends the other direction too, and one that still sends is not kept from reading
		defer close(ended)
		_, _ = io.Copy(io.Discard, stream)
		conn.Close()
	}()
	if failed := <-sent; failed != nil {
		return ended, failed
	}
	return ended, err
}

// send closes the stream if conn fails.
func send(stream io.WriteCloser, conn io.Reader) error {
	frame := make([]byte, headerLen+maxFrame)
	for {
		n, err := conn.Read(frame[headerLen:])
		if err != nil && err != io.EOF {
			stream.Close()
			if errors.Is(err, net.ErrClosed) {
				return ErrCut
			}
			return err
		}
		binary.BigEndian.PutUint16(frame, uint16(n))
		if _, err := stream.Write(frame[:headerLen+n]); err != nil {
			return ErrCut
		}
		if n == 0 {
			return nil
		}
	}
}

func receive(conn *net.TCPConn, stream io.Reader) error {
	buf := make([]byte, maxFrame)
	for {
		if _, err := io.ReadFull(stream, buf[:headerLen]); err != nil {
			return ErrCut
		}
		n := int(binary.BigEndian.Uint16(buf))
		if n == 0 {
			return conn.CloseWrite()
		}
		if n > maxFrame {
			return ErrCut
		}
		if _, err := io.ReadFull(stream, buf[:n]); err != nil {
			return ErrCut
		}
		if _, err := conn.Write(buf[:n]); err != nil {
			return err
		}
	}
}
