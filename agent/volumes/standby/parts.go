package standby

import (
	"context"
	"io"
	"slices"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

const partBytes = 256 << 10

// stream is either end of Receive.
type stream interface {
	Send(*volumepb.Part) error
	Recv() (*volumepb.Part, error)
}

// partWriter sends what is written to it, and counts it.
type partWriter struct {
	stream
	bytes int64
}

func (w *partWriter) Write(p []byte) (int, error) {
	for data := range slices.Chunk(p, partBytes) {
		if err := w.Send(&volumepb.Part{Data: slices.Clone(data)}); err != nil { // gRPC may look at a message after it was sent
			return 0, err
		}
	}
	w.bytes += int64(len(p))
	return len(p), nil
}

// partReader returns io.EOF only after a part with an end, which it keeps.
type partReader struct {
	ctx context.Context
	stream
	last *volumepb.Part
	data []byte
	// failure is final. Decoders read again after an error, but the Recv that next gave up may still run, and takes a part with it.
	failure error
}

func (r *partReader) Read(p []byte) (int, error) {
	for len(r.data) == 0 {
		if r.failure != nil {
			return 0, r.failure
		}
		if r.last.GetEnd() {
			return 0, io.EOF
		}

		r.last, r.failure = next(r.ctx, r.stream)
		r.data = r.last.GetData()
	}

	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}

// next returns the next part. A peer that stalls does not hold it past the end of ctx. After an error, the stream must not be read again.
func next(ctx context.Context, from stream) (*volumepb.Part, error) {
	var part *volumepb.Part
	got := make(chan error, 1)
	go func() { // ends with the stream at the latest
		var err error
		part, err = from.Recv()
		got <- err
	}()
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case err := <-got:
		if err == io.EOF {
			return nil, io.ErrUnexpectedEOF
		}
		return part, api.FromGRPC(err)
	}
}
