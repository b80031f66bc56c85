package snapshot

import (
	"io"
	"os"
)

// sumTable has the hashes of all files of a copy in one file, so that they take no memory.
type sumTable struct {
	file *os.File
	used int64
	undo *undoLog // may be nil
}

// WriteAt is the one way into the table. It is safe for concurrent use.
func (t *sumTable) WriteAt(p []byte, at int64) (int, error) {
	if err := t.undo.saveSums(t.file, at, len(p)); err != nil {
		return 0, err
	}
	return t.file.WriteAt(p, at)
}

// extent is the part of the table that one file has. Beyond the file's end it is zero, as a hole's hashes are.
type extent struct{ at, length int64 }

type section struct {
	*io.SectionReader
	*io.OffsetWriter
}

func (t *sumTable) of(e extent) sumFile {
	return section{io.NewSectionReader(t.file, e.at, e.length), io.NewOffsetWriter(t, e.at)}
}

// resize follows a file whose size changes. The place that an extent leaves is not used again: a sender lives for a day.
func (t *sumTable) resize(e *extent, from, to int64) error {
	if sumsOf(to) > e.length {
		grown := extent{t.used, max(sumsOf(to), 2*e.length)}
		if from > 0 { // spares each new file a buffer
			if _, err := io.Copy(io.NewOffsetWriter(t, grown.at), io.NewSectionReader(t.file, e.at, sumsOf(from))); err != nil {
				return err
			}
		}
		*e, t.used = grown, t.used+grown.length
	}
	if to >= from {
		return nil
	}
	zeros := make([]byte, min(readBytes, sumsOf(from)))
	for at := to / blockBytes * sumBytes; at < sumsOf(from); at += int64(len(zeros)) {
		if _, err := t.WriteAt(zeros[:min(int64(len(zeros)), sumsOf(from)-at)], e.at+at); err != nil {
			return err
		}
	}
	if to%blockBytes == 0 {
		return nil
	}
	_, err := t.WriteAt([]byte{noSum}, e.at+to/blockBytes*sumBytes)
	return err
}
