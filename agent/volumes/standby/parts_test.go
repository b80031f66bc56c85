package standby

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"skein/manager/api/volumepb"
)

// channelStream receives what a test puts into its channel.
type channelStream struct {
	stream
	parts chan *volumepb.Part
}

func (s channelStream) Recv() (*volumepb.Part, error) {
	part, isOpen := <-s.parts
	if !isOpen {
		return nil, io.EOF
	}
	return part, nil
}

func TestCancelledReaderTakesNoFurtherPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		peer := channelStream{parts: make(chan *volumepb.Part, 2)}
		defer close(peer.parts)
		reader := &partReader{ctx: ctx, stream: peer}

		cancel()
		if _, err := reader.Read(make([]byte, 8)); !errors.Is(err, context.Canceled) {
			t.Fatalf("the first read: %v", err)
		}

		// The abandoned Recv takes the first part, so the second would follow a gap.
		peer.parts <- &volumepb.Part{Data: []byte("lost")}
		peer.parts <- &volumepb.Part{Data: []byte("next")}
		synctest.Wait()

		n, err := reader.Read(make([]byte, 8))
		synctest.Wait()
		if n > 0 || !errors.Is(err, context.Canceled) {
			t.Errorf("the second read gave %d bytes and %v", n, err)
		}
		if len(peer.parts) != 1 {
			t.Error("the second read has received from the stream")
		}
	})
}
