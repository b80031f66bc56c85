package supervisor

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"skein/runtime"
	"skein/runtime/atomicfile"
	"skein/runtime/diskfault"
)

// journal is the durable list of exits: one line {checksum event} each, with growing numbers. An exit is told after its record is on
// disk, or after the disk has refused it; needsSync has the exception.
// Records that a reader has passed may be dropped when the file is large.
type journal struct {
	path string
	log  *slog.Logger
	sync func(*os.File) error

	mu      sync.Mutex
	f       *os.File
	size    int64
	next    uint64
	synced  uint64        // number of the last record that flush has synced; 0 before the first
	first   uint64        // number of the first record kept
	changed chan struct{} // closed at each append and replaced
	epoch   int           // counts replacements of the file
	queue   []*pending
	busy    bool
	closed  bool
	recent  []runtime.Event // the last records
	unsaved int             // how many of those, at their end, the file lacks
}

type pending struct {
	ev   runtime.Event
	kept func()
	done chan struct{}
}

// compactAt is when passed records are dropped; maxRecord bounds one line.
const (
	compactAt = 4 << 20
	maxRecord = 64 << 10
)

// maxUnsynced bounds how many records a power cut can take from the end of the journal.
const maxUnsynced = 4096

func openJournal(path string, log *slog.Logger) (*journal, []runtime.Event, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("open exit journal: %w", err)
	}
	j := &journal{path: path, log: log, sync: (*os.File).Sync, f: f, changed: make(chan struct{})}
	j.first = unseen()
	j.next = j.first
	var events []runtime.Event
	torn, damaged, err := readLines(f, func(ev runtime.Event) error {
		if len(events) == 0 {
			j.first = ev.Seq
		}
		events = append(events, ev)
		j.next = ev.Seq + 1
		return nil
	})
	if damaged > 0 {
		log.Warn("exit journal: left out damaged records", "path", path, "records", damaged)
		j.next = max(j.next, unseen())
	}
	switch {
	case err != nil:
	case torn || damaged > 0: // a crash tore a record that nobody was told of, or the end of an exec
		err = j.replace(events)
	default:
		j.size, err = f.Seek(0, io.SeekEnd)
	}
	if err != nil {
		j.f.Close()
		return nil, nil, fmt.Errorf("read exit journal: %w", err)
	}
	return j, events, nil
}

// unseen is a number above all that any reader has seen: of a journal that was lost nobody knows them. There is never one exit a microsecond.
func unseen() uint64 { return uint64(time.Now().UnixMicro()) }

// readLines calls each for the good records of r and counts the damaged ones. torn: the last one has no end.
func readLines(r io.Reader, each func(runtime.Event) error) (torn bool, damaged int, err error) {
	br := bufio.NewReaderSize(r, maxRecord)
	for {
		line, err := br.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			return len(line) > 0, damaged, nil
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return false, damaged, err
		}
		ev, derr := decodeEvent(line)
		if err != nil || derr != nil {
			damaged++
		} else if err := each(ev); err != nil {
			return false, damaged, err
		}
	}
}

func encodeEvent(ev runtime.Event) ([]byte, error) {
	b, err := json.Marshal(ev)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(b), b), nil
}

func decodeEvent(line []byte) (runtime.Event, error) {
	var ev runtime.Event
	sum, body, ok := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if !ok || fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)) != string(sum) {
		return ev, errors.New("damaged record")
	}
	return ev, json.Unmarshal(body, &ev)
}

// append records an exit and tells it; exits that come together share one fsync.
func (j *journal) append(ev runtime.Event) { j.appendThen(ev, func() {}) }

// appendThen is append with something to do once the exit is recorded and before anybody is told. It must not wait.
func (j *journal) appendThen(ev runtime.Event, kept func()) {
	p := &pending{ev: ev, kept: kept, done: make(chan struct{})}
	j.mu.Lock()
	j.queue = append(j.queue, p)
	if j.busy {
		j.mu.Unlock()
		<-p.done
		return
	}
	j.busy = true
	for len(j.queue) > 0 {
		batch := j.queue
		j.queue = nil
		j.flush(batch)
	}
	j.busy = false
	j.mu.Unlock()
}

// flush writes a batch; it is called locked and unlocks for the disk.
func (j *journal) flush(batch []*pending) {
	var events []runtime.Event
	for i, p := range batch {
		p.ev.Seq = j.next + uint64(i)
		if len(p.ev.Exit.Err) > maxRecord/4 {
			p.ev.Exit.Err = p.ev.Exit.Err[:maxRecord/4]
		}
		events = append(events, p.ev)
	}
	saved := false
	// Records are saved in their order, so these wait if earlier ones do.
	if j.unsaved == 0 {
		f, size := j.f, j.size
		durable := j.needsSync(events)
		j.mu.Unlock()
		written, err := j.appendRecords(f, size, events, durable)
		j.mu.Lock()
		j.size += written
		saved = err == nil
		if saved && durable {
			j.synced = events[len(events)-1].Seq
		}
		if !saved {
			j.log.Error("exit journal: exits are kept in memory until the disk takes writes again", "path", j.path, "err", err)
			j.saveLater()
		}
	}
	j.remember(events, saved)
	j.next += uint64(len(events))
	for _, p := range batch {
		p.kept()
	}
	close(j.changed)
	j.changed = make(chan struct{})
	for _, p := range batch {
		close(p.done)
	}
}

// needsSync reports whether a batch must survive a power cut. The end of an exec need not, because nobody asks for it after a reboot, and
// each health check is an exec. But a reader may remember its number, so skipToldNumbers must know how far such numbers can have gone.
func (j *journal) needsSync(events []runtime.Event) bool {
	endsContainer := slices.ContainsFunc(events, func(ev runtime.Event) bool { return ev.ExecID == "" })
	return endsContainer || events[len(events)-1].Seq > j.synced+maxUnsynced
}

// appendRecords adds records to a file of a size, and returns by how much it has grown.
func (j *journal) appendRecords(f *os.File, size int64, events []runtime.Event, durable bool) (int64, error) {
	buf, err := encodeEvents(events)
	if err != nil {
		return 0, err
	}
	_, err = f.Write(buf)
	if err == nil && durable {
		err = j.sync(f)
	}
	if err != nil {
		// The next supervisor would need free space to get rid of a torn record.
		return 0, errors.Join(err, f.Truncate(size))
	}
	return int64(len(buf)), nil
}

func encodeEvents(events []runtime.Event) (buf []byte, _ error) {
	for _, ev := range events {
		b, err := encodeEvent(ev)
		if err != nil {
			return nil, err
		}
		buf = append(buf, b...)
	}
	return buf, nil
}

// passed drops records up to seq when the file has grown large.
func (j *journal) passed(seq uint64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.size < compactAt || j.busy {
		return nil
	}
	events, err := readEvents(j.path, seq)
	if err != nil {
		return err
	}
	if len(events) == 0 {
		return nil // keep one record: it carries the number
	}
	if err := j.replace(events); err != nil {
		return fmt.Errorf("shorten exit journal: %w", err)
	}
	j.first = events[0].Seq
	return nil
}

// replace has the file hold these records alone. The caller holds j.mu, or is alone.
func (j *journal) replace(events []runtime.Event) error {
	buf, err := encodeEvents(events)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(j.path, buf); err != nil {
		return err
	}
	f, err := os.OpenFile(j.path, os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	j.f.Close()
	j.f, j.size = f, int64(len(buf))
	j.epoch++
	return nil
}

func readEvents(path string, after uint64) ([]runtime.Event, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read exit journal: %w", err)
	}
	defer f.Close()
	var out []runtime.Event
	_, _, err = readLines(f, func(ev runtime.Event) error {
		if ev.Seq > after {
			out = append(out, ev)
		}
		return nil
	})
	return out, err
}

// follow calls each for every record after seq, in order, as they come. Of a reader that is ahead of the journal, which was lost or damaged,
// nobody knows what it has seen: it gets all there is.
func (j *journal) follow(ctx context.Context, seq uint64, each func(runtime.Event) error) error {
	var f *os.File
	defer func() {
		if f != nil {
			f.Close()
		}
	}()
	epoch, read := -1, int64(0)
	lines := bufio.NewReaderSize(nil, maxRecord)
	tellIfNew := func(ev runtime.Event) error {
		if ev.Seq <= seq {
			return nil
		}
		seq = ev.Seq
		return each(ev)
	}
	for {
		j.mu.Lock()
		changed, size := j.changed, j.size // what is beyond may not be on the disk yet
		if seq >= j.next {
			j.log.Warn("exit journal is behind its reader; replaying all of it", "path", j.path, "reader", seq, "next", j.next)
			seq = 0
		}
		if j.epoch != epoch || f == nil {
			if f != nil {
				f.Close()
			}
			var err error
			if f, err = os.Open(j.path); err != nil && !diskfault.Failed(err) {
				j.mu.Unlock()
				return fmt.Errorf("read exit journal: %w", err)
			}
			epoch, read = j.epoch, 0
		}
		recent := j.recentAfter(seq)
		j.mu.Unlock()
		if f != nil {
			part := io.NewSectionReader(f, read, size-read)
			lines.Reset(part)
			_, damaged, err := readLines(lines, tellIfNew)
			if err != nil && !diskfault.Failed(err) {
				return fmt.Errorf("read exit journal: %w", err)
			}
			if damaged > 0 {
				j.log.Error("exit journal: skipping damaged records", "path", j.path, "records", damaged)
			}
			if n, err := part.Seek(0, io.SeekCurrent); err == nil {
				read += n
			}
		}
		for _, ev := range recent {
			if err := tellIfNew(ev); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = true
	return j.f.Close()
}
