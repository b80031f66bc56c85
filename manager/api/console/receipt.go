package console

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/moby/moby/api/pkg/stdcopy"
)

// ReceiptLabel is put on the container of a task that waits for its client, by a node that understands ReceiptQuery.
const ReceiptLabel = "io.skein.console.receipt"

// ReceiptQuery is a parameter of an attach. The stream is then multiplexed even for a terminal, and its last frame is a Receipt.
// Docker's streams end in the same way whether or not they are whole.
const ReceiptQuery = "skein-receipt"

// ReceiptStream is the type of that last frame.
const ReceiptStream stdcopy.StdType = 'r'

// Receipt says why a node has ended a stream. A stream that has broken off has none.
type Receipt byte

// The receipts.
const (
	Whole    Receipt = 'w' // all output of the container's first run came before it
	Detached Receipt = 'd' // the user has typed the detach keys
	Missed   Receipt = 'm' // the command has started without this client, or could not start
)

// Copy passes on the output in a stream, and returns its receipt. It is an error if there is none.
func Copy(stdout, stderr io.Writer, stream io.Reader) (Receipt, error) {
	buffer := make([]byte, 32<<10)
	for {
		var header [8]byte
		if _, err := io.ReadFull(stream, header[:]); err != nil {
			return 0, err
		}
		// After a frame that is cut short, the next header is missing.
		payload := io.LimitReader(stream, int64(binary.BigEndian.Uint32(header[4:])))

		var err error
		switch kind := stdcopy.StdType(header[0]); kind {
		case stdcopy.Stdout:
			_, err = io.CopyBuffer(stdout, payload, buffer)
		case stdcopy.Stderr:
			_, err = io.CopyBuffer(stderr, payload, buffer)
		case ReceiptStream:
			var receipt [1]byte
			_, err = io.ReadFull(payload, receipt[:])
			return Receipt(receipt[0]), err
		default:
			err = fmt.Errorf("unknown type of frame: %d", kind)
		}
		if err != nil {
			return 0, err
		}
	}
}
