package backups

import (
	"errors"
	"io"

	"google.golang.org/grpc"

	"skein/manager/api/backuppb"
)

// maxListing is enough for half a million backups.
var maxListing = grpc.MaxCallRecvMsgSize(64 << 20)

// upload returns the node's answer to what send sends. A node that refuses ends the stream early, and only its answer says why.
func upload[Answer any](stream grpc.ClientStreamingClient[backuppb.Piece, Answer], send func() error) (*Answer, error) {
	if err := send(); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return stream.CloseAndRecv()
}

// copyFrom returns what writes all of r.
func copyFrom(r io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	}
}
