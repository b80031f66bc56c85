package consensus

import (
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends up to 64 entries of any size under one deadline, and repeats the same batch if that expires. Behind a slow link a manager
// would never catch up. Smaller batches would cost throughput everywhere, so the deadline moves instead, for as long as bytes do.

// progressStep is how many bytes earn a new timeout. Smaller requests never move their deadline.
const progressStep = 128 << 10

type patientStreams struct {
	raft.StreamLayer
	timeout time.Duration
}

// Dial implements raft.StreamLayer.
func (s patientStreams) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	return &patientConn{Conn: conn, timeout: s.timeout}, nil
}

// patientConn needs no lock: raft sets the deadline and writes in one goroutine.
type patientConn struct {
	net.Conn
	timeout  time.Duration
	deadline time.Time
}

// SetDeadline implements net.Conn.
func (c *patientConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *patientConn) Write(data []byte) (written int, _ error) {
	for step := range slices.Chunk(data, progressStep) {
		n, err := c.Conn.Write(step)
		written += n
		if err != nil {
			return written, err
		}

		// A snapshot has a longer deadline of its own.
		if renewed := time.Now().Add(c.timeout); n == progressStep && renewed.After(c.deadline) {
			if err := c.SetDeadline(renewed); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}
