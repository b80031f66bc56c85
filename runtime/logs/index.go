package logs

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"sort"
	"time"
)

const (
	markEvery = 256 << 10 // bytes of log between two marks: what a search reads in vain
	markSize  = 24
)

// mark is one entry of a file's index: three little-endian numbers, the times in nanoseconds since 1970.
//
// The records themselves cannot be bisected, because a clock that steps back leaves them out of order. Marks can: latest never falls.
// An index is only a hint. A crash, an older writer or a user who empties the log may leave a wrong one, so a mark is checked against the
// log before it is used, and a failure to write one is ignored.
type mark struct {
	offset int64 // of a record
	time   int64 // of that record
	latest int64 // no record before it has a later time
}

// indexPath names the index of a plain log file. It is hidden from the patterns by which collectors find logs.
func indexPath(file string) string {
	return filepath.Join(filepath.Dir(file), "."+filepath.Base(file)+".index")
}

// findMark returns the last mark of a log file that is accepted, or the zero mark, and how many there are up to it.
// What accept refuses must follow all that it accepts.
func findMark(log *os.File, f format, accept func(mark) bool) (found mark, count int) {
	index, err := os.Open(indexPath(log.Name()))
	if err != nil {
		return mark{}, 0
	}
	defer index.Close()
	st, err := index.Stat()
	if err != nil {
		return mark{}, 0
	}
	count = sort.Search(int(st.Size()/markSize), func(i int) bool {
		var n [3]int64
		err := binary.Read(io.NewSectionReader(index, int64(i)*markSize, markSize), binary.LittleEndian, n[:])
		if m := (mark{n[0], n[1], n[2]}); err == nil && accept(m) && m.fits(log, f) {
			found = m
			return false
		}
		return true
	})
	return found, count
}

// fits reports whether the log has the record that the mark was made for.
func (m mark) fits(log io.ReaderAt, f format) bool {
	if m.offset <= 0 {
		return false
	}
	l, _, ok, _ := f.next(bufio.NewReaderSize(io.NewSectionReader(log, m.offset, maxRecord), localLongest))
	return ok && l.Time.UnixNano() == m.time
}

// indexer writes the index of the current file. A small file has none.
type indexer struct {
	latest   int64 // of all records in the file
	marks    int64
	marked   int64 // offset of the last mark
	unmarked int64 // bytes since then
}

// resumeIndex continues the index of a log file of that size.
func resumeIndex(log *os.File, f format, size int64) indexer {
	if size == 0 {
		return indexer{}
	}
	m, count := findMark(log, f, func(mark) bool { return true })
	x := indexer{latest: m.latest, marks: int64(count), marked: m.offset, unmarked: size - m.offset}
	if x.unmarked > 16*markEvery {
		// Written without an index, and too much to read while a container starts. All of it is from the past.
		x.latest = max(x.latest, time.Now().UnixNano())
		if st, err := log.Stat(); err == nil {
			x.latest = max(x.latest, st.ModTime().UnixNano())
		}
		return x
	}
	for br := bufio.NewReaderSize(io.NewSectionReader(log, m.offset, x.unmarked), readBuffer); ; {
		l, _, ok, err := f.next(br)
		if err != nil {
			return x
		}
		if ok {
			x.latest = max(x.latest, l.Time.UnixNano())
		}
	}
}

// add notes that n bytes of records of time t have just been appended to the log.
func (x *indexer) add(log *os.File, n int64, t time.Time) {
	if x.unmarked >= markEvery {
		x.unmarked = 0
		if end, err := log.Seek(0, io.SeekCurrent); err == nil && end > n {
			x.write(indexPath(log.Name()), mark{end - n, t.UnixNano(), x.latest})
		}
	}
	x.unmarked += n
	x.latest = max(x.latest, t.UnixNano())
}

func (x *indexer) write(path string, m mark) {
	if m.offset <= x.marked { // somebody emptied the log
		x.marks = 0
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return
	}
	defer f.Close()
	// Stale marks may follow. They fit no record, so a search ends before them.
	if binary.Write(io.NewOffsetWriter(f, x.marks*markSize), binary.LittleEndian, []int64{m.offset, m.time, m.latest}) == nil {
		x.marks, x.marked = x.marks+1, m.offset
	}
}

// moveIndex lets the index follow its file.
func moveIndex(from, to string) {
	if os.Rename(indexPath(from), indexPath(to)) != nil {
		dropIndex(to)
	}
}

func dropIndex(file string) { _ = os.Remove(indexPath(file)) }
