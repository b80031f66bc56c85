package remote

const (
	pieceSize      = 32 << 10
	piecesPerChunk = 32
)

// stream is the standard input and output of one command of a relay.
type stream struct {
	*conn
	relay     *relay
	id        int
	opened    chan error
	freeSlots chan int
	chunks    chan []byte // output that the caller has not read yet
	result    error       // set before chunks is closed
}

func newStream(r *relay, id int) *stream {
	s := &stream{
		conn:      newConn(),
		relay:     r,
		id:        id,
		opened:    make(chan error, 1),
		freeSlots: make(chan int, inputSlots),
		chunks:    make(chan []byte, outputWindow),
	}
	for slot := range inputSlots {
		s.freeSlots <- slot
	}
	return s
}

// offer sends a value if the channel has room.
func offer[T any](to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	default:
		return false
	}
}

// receive never blocks. It reports whether the protocol allows the frame.
func (s *stream) receive(f frame) bool {
	switch f.kind {
	case "opened":
		return offer(s.opened, nil)
	case "free":
		return offer(s.freeSlots, f.number)
	case "data":
		return offer(s.chunks, f.body)
	case "exit":
		var result error
		if f.number != 0 {
			result = &exitError{code: f.number, stderr: readable(string(f.body))}
		}
		s.finish(result)
		return true
	}
	return false
}

func (s *stream) finish(result error) {
	s.result = result
	close(s.chunks)
	offer(s.opened, result)
}

func (s *stream) deliverOutput() {
	for chunk := range s.chunks {
		if _, err := s.output.Write(chunk); err != nil {
			return // The caller has closed the stream.
		}
		s.relay.request("more %d\n", s.id)
	}
	s.end(s.result)
}

// sendInput also sends the stream's "close", because no data may follow that.
func (s *stream) sendInput() {
	defer s.relay.request("close %d\n", s.id)
	pieces := make(chan []byte, piecesPerChunk)
	go s.readPieces(pieces)
	for chunk := range pieces {
		select {
		case <-s.closed:
			return
		case slot := <-s.freeSlots:
			// Each chunk costs the machine two processes, so all that is waiting goes into one.
			for range len(pieces) {
				chunk = append(chunk, <-pieces...)
			}
			s.relay.request("data %d %d %d\n%s", s.id, slot, len(chunk), chunk)
		}
	}
	s.relay.request("end %d\n", s.id)
	<-s.closed
}

func (s *stream) readPieces(pieces chan<- []byte) {
	defer close(pieces)
	for {
		piece := make([]byte, pieceSize)
		n, err := s.input.Read(piece)
		if err != nil {
			return
		}
		if n == 0 {
			continue
		}
		select {
		case pieces <- piece[:n]:
		case <-s.closed:
			return
		}
	}
}
