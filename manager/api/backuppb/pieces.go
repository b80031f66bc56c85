// Package backuppb is what managers and nodes say to each other about backups.
package backuppb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative backups.proto

import (
	"bufio"
	"io"
	"slices"

	"skein/manager/api"
)

const pieceBytes = 256 << 10

// Sender and Receiver are the two ends of a stream of pieces.
type (
	Sender   interface{ Send(*Piece) error }
	Receiver interface{ Recv() (*Piece, error) }
)

// Send sends what write writes as one content. That gets its end only if write succeeds.
func Send(to Sender, write func(io.Writer) error) error {
	w := bufio.NewWriterSize(writer{to}, pieceBytes)
	if err := write(w); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return to.Send(&Piece{End: true})
}

type writer struct{ to Sender }

func (w writer) Write(p []byte) (int, error) {
	for data := range slices.Chunk(p, pieceBytes) {
		if err := w.to.Send(&Piece{Data: slices.Clone(data)}); err != nil { // gRPC may look at a message after it was sent
			return 0, err
		}
	}
	return len(p), nil
}

// Content returns a reader of the next content. It returns io.EOF only at that one's end.
func Content(from Receiver) io.Reader { return &reader{from: from} }

type reader struct {
	from Receiver
	data []byte
	err  error
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.data) == 0 && r.err == nil {
		piece, err := r.from.Recv()
		switch {
		case err == io.EOF:
			r.err = io.ErrUnexpectedEOF
		case err != nil:
			r.err = api.FromGRPC(err)
		case piece.End:
			r.err = io.EOF
		}
		r.data = piece.GetData()
	}
	if len(r.data) == 0 {
		return 0, r.err
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}
