package main

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// relayDelay is long enough that requests which are sent side by side all leave before the first response arrives.
const relayDelay = 150 * time.Millisecond

// tripRelay forwards TCP with a delay, and counts sequential round trips without reading the traffic. Whatever the client sends after
// it has received a response of round trip n, on any connection, belongs to round trip n+1. So time spent computing is not counted.
type tripRelay struct {
	net.Listener
	target      string
	connections atomic.Int64

	mu        sync.Mutex
	completed int64
}

func startTripRelay(target string) (*tripRelay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	r := &tripRelay{Listener: listener, target: target}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			r.connections.Add(1)
			go r.forward(client)
		}
	}()
	return r, nil
}

// trips returns the number of the latest round trip that is complete.
func (r *tripRelay) trips() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.completed
}

func (r *tripRelay) complete(trip int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.completed = max(r.completed, trip)
}

// delayedChunk is data on its way to the server.
type delayedChunk struct {
	data []byte
	trip int64
	due  time.Time
}

func (r *tripRelay) forward(client net.Conn) {
	defer client.Close()

	// The kernel has completed TCP's handshake at once, so its round trip is added here.
	handshake := r.trips() + 1
	time.Sleep(relayDelay)
	server, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer server.Close()

	chunks := make(chan delayedChunk, 1024)
	go func() {
		defer close(chunks)
		eachChunk(client, func(data []byte) {
			trip := max(r.trips(), handshake) + 1
			chunks <- delayedChunk{bytes.Clone(data), trip, time.Now().Add(relayDelay)}
		})
	}()

	var delivered atomic.Int64
	go func() {
		for chunk := range chunks {
			time.Sleep(time.Until(chunk.due))
			delivered.Store(chunk.trip)
			_, _ = server.Write(chunk.data) // A broken connection ends the reads too.
		}
		_ = server.(*net.TCPConn).CloseWrite()
	}()

	eachChunk(server, func(data []byte) {
		r.complete(delivered.Load())
		_, _ = client.Write(data)
	})
}

// eachChunk calls f with all that arrives, until the connection ends.
func eachChunk(from net.Conn, f func([]byte)) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		f(buffer[:n])
	}
}
