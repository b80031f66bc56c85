package logs

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"time"
	"unicode/utf8"
)

// maxRecord bounds one line of a json-file log: 16 KiB of text, every byte escaped.
const maxRecord = 8*maxLine + 256

// jsonFormat is one JSON object per line, the format of Docker's json-file driver.
type jsonFormat struct {
	last *timestamp // may be nil
}

// timestamp remembers the text of a time: all lines of a chunk have the same, and it costs more than the rest of a record.
type timestamp struct {
	time time.Time
	text []byte
}

func (s *timestamp) append(out []byte, t time.Time) []byte {
	if s == nil {
		s = new(timestamp)
	}
	if s.text == nil || !t.Equal(s.time) {
		s.time, s.text = t.UTC(), t.UTC().AppendFormat(s.text[:0], time.RFC3339Nano)
	}
	return append(out, s.text...)
}

// appendRecord encodes one line. The text is escaped as encoding/json does without HTML escaping; invalid UTF-8 becomes U+FFFD.
func (f jsonFormat) appendRecord(out, text []byte, stream string, t time.Time) []byte {
	out = append(out, `{"log":"`...)
	out = appendEscaped(out, text)
	out = append(out, `","stream":"`...)
	out = append(out, stream...)
	out = append(out, `","time":"`...)
	out = f.last.append(out, t)
	return append(out, "\"}\n"...)
}

// next reads one line; its length is told also when it is no record (torn by a crash, or foreign), which ok says.
func (jsonFormat) next(br *bufio.Reader) (l Line, n int, ok bool, err error) {
	var long []byte
	for {
		b, err := br.ReadSlice('\n')
		n += len(b)
		if err == nil && long == nil {
			l, ok = parseJSON(b)
			return l, n, ok, nil
		}
		if n <= maxRecord {
			long = append(long, b...)
		}
		switch {
		case err == nil:
			if n <= maxRecord {
				l, ok = parseJSON(long)
			}
			return l, n, ok, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return l, n, false, err
		}
	}
}

// parsePlain reads the most common record without encoding/json, which is several times slower: a whole line with nothing escaped in it.
func parsePlain(b []byte) (l Line, ok bool) {
	if b, ok = bytes.CutPrefix(b, []byte(`{"log":"`)); !ok {
		return l, false
	}
	n := plainPrefix(b)
	l.Stream = "stdout"
	rest, ok := bytes.CutPrefix(b[n:], []byte(`\n","stream":"stdout","time":"`))
	if !ok {
		l.Stream = "stderr"
		rest, ok = bytes.CutPrefix(rest, []byte(`\n","stream":"stderr","time":"`))
	}
	stamp, whole := bytes.CutSuffix(rest, []byte("\"}\n"))
	if !ok || !whole || l.Time.UnmarshalText(stamp) != nil {
		return l, false
	}
	l.Text = append(append(make([]byte, 0, n+1), b[:n]...), '\n')
	return l, true
}

// plainPrefix counts the ASCII characters at the start of b that need no escape.
func plainPrefix(b []byte) int {
	for i, c := range b {
		if c < 0x20 || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			return i
		}
	}
	return len(b)
}

func parseJSON(b []byte) (Line, bool) {
	if l, ok := parsePlain(b); ok {
		return l, true
	}
	var rec struct {
		Log    string    `json:"log"`
		Stream string    `json:"stream"`
		Time   time.Time `json:"time"`
	}
	if json.Unmarshal(bytes.TrimSpace(b), &rec) != nil {
		return Line{}, false
	}
	return Line{Stream: rec.Stream, Time: rec.Time, Text: []byte(rec.Log)}, true
}

// tail finds where the last n lines before end begin; left counts those that are missing.
func (jsonFormat) tail(f io.ReaderAt, end int64, n int) (pos int64, left int, err error) {
	buf := make([]byte, 32<<10)
	for hi := end; hi > 0; {
		lo := max(0, hi-int64(len(buf)))
		b := buf[:hi-lo]
		if _, err := f.ReadAt(b, lo); err != nil && !errors.Is(err, io.EOF) {
			return 0, 0, err
		}
		for i := len(b) - 1; i >= 0; i-- {
			if b[i] == '\n' && lo+int64(i) != end-1 {
				if n--; n == 0 {
					return lo + int64(i) + 1, 0, nil
				}
			}
		}
		hi = lo
	}
	if end > 0 {
		n--
	}
	return 0, max(n, 0), nil
}

// repair ends a line that a crash left torn; readers skip it.
func (jsonFormat) repair(f *os.File, size int64) (int64, error) {
	var last [1]byte
	if size == 0 {
		return 0, nil
	}
	if _, err := f.ReadAt(last[:], size-1); err != nil || last[0] == '\n' {
		return size, err
	}
	n, err := f.WriteString("\n")
	return size + int64(n), err
}

func appendEscaped(out, b []byte) []byte {
	const hex = "0123456789abcdef"
	for i := 0; i < len(b); {
		c := b[i]
		switch {
		case c == '"' || c == '\\':
			out = append(out, '\\', c)
		case c >= 0x20 && c < utf8.RuneSelf:
			n := plainPrefix(b[i:])
			out = append(out, b[i:i+n]...)
			i += n
			continue
		case c == '\n':
			out = append(out, '\\', 'n')
		case c == '\r':
			out = append(out, '\\', 'r')
		case c == '\t':
			out = append(out, '\\', 't')
		case c < 0x20:
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			r, n := utf8.DecodeRune(b[i:])
			switch {
			case r == utf8.RuneError && n == 1:
				out = append(out, `\ufffd`...)
			case r == '\u2028' || r == '\u2029':
				out = append(out, `\u202`...)
				out = append(out, hex[r&15])
			default:
				out = append(out, b[i:i+n]...)
			}
			i += n
			continue
		}
		i++
	}
	return out
}
