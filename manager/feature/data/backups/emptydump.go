package backups

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"skein/manager/api/backup/commandtext"
)

// This file refuses a dump that holds nothing. In "tool | gzip" the exit code is that of gzip, which succeeds when the tool has failed.

// maxEmptyStream is more than any compressor makes of nothing, even with a file's name in its header.
const maxEmptyStream = 1024

// copyDump copies what a dump command prints. If that is empty, it fails before it has written anything.
func copyDump(w io.Writer, output io.Reader, command []string) error {
	buffered := bufio.NewReader(output)
	head, err := buffered.Peek(maxEmptyStream)
	if err == nil {
		return copyFrom(buffered)(w)
	}
	if err != io.EOF {
		return err
	}

	name := commandtext.Name("dump", command)
	if len(head) == 0 {
		return fmt.Errorf("%s has printed nothing: it must write the dump to standard output", name)
	}
	if format := emptyFormat(head); format != "" {
		return fmt.Errorf("%s has printed an empty %s stream, so the program before the pipe has probably failed: "+
			"remove the pipe to see its error, since Skein compresses dumps itself", name, format)
	}

	_, err = w.Write(head)
	return err
}

// emptyFormat returns the compression of a whole stream that holds nothing, "" for any other bytes.
func emptyFormat(stream []byte) string {
	switch {
	case isEmptyGzip(stream):
		return "gzip"
	case isEmptyZstd(stream):
		return "zstd"
	case endsAtOnce(bzip2.NewReader(bytes.NewReader(stream))):
		return "bzip2"
	case isEmptyXZ(stream):
		return "xz"
	case isEmptyLZ4(stream):
		return "lz4"
	}
	return ""
}

func endsAtOnce(content io.Reader) bool {
	_, err := io.ReadFull(content, make([]byte, 1))
	return err == io.EOF
}

func isEmptyGzip(stream []byte) bool {
	content, err := gzip.NewReader(bytes.NewReader(stream))
	return err == nil && endsAtOnce(content)
}

func isEmptyZstd(stream []byte) bool {
	// The decoder takes a few bytes of anything for the end of its input.
	var header zstd.Header
	if header.Decode(stream) != nil {
		return false
	}

	isEmpty := false
	err := decompress(bytes.NewReader(stream), func(content io.Reader) error {
		isEmpty = endsAtOnce(content)
		return nil
	})
	return err == nil && isEmpty
}

// isEmptyXZ knows the one form of a stream without blocks: a header of 12 bytes, an index of 8, and a footer of 12.
func isEmptyXZ(stream []byte) bool {
	return len(stream) == 32 && bytes.HasPrefix(stream, []byte("\xfd7zXZ\x00"))
}

// isEmptyLZ4 looks for a frame whose header is followed by the end mark, and by nothing else but a checksum.
func isEmptyLZ4(stream []byte) bool {
	const hasChecksum, hasContentSize = 1 << 2, 1 << 3
	frame, isLZ4 := bytes.CutPrefix(stream, []byte("\x04\x22\x4d\x18"))
	if !isLZ4 || len(frame) == 0 {
		return false
	}

	size := 3 + 4 // the header's flags, block size and checksum; the end mark
	if frame[0]&hasContentSize != 0 {
		size += 8
	}
	if frame[0]&hasChecksum != 0 {
		size += 4
	}
	return len(frame) == size
}
