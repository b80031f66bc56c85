package member

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"skein/agent/cluster/identity"
	"skein/agent/statefile"
	"skein/manager/consensus/keyring"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// Pauses before this node tries again to take part in its cluster. What was in the way may pass by itself: an address that is not there yet, a slow
// disk, a clock that is ahead.
const (
	tryAgainFirst = time.Second
	tryAgainMax   = time.Minute
)

// keepTrying takes the node back into its cluster once that is possible. It ends when something else decides on the node's place, such as an
// unlock or a leave, which replaces reason.
func (m *Member) keepTrying(reason error, pause time.Duration) {
	m.set(nil, reason, "")
	m.wg.Go(func() {
		later := backoff.Doubling{First: 2 * pause, Max: tryAgainMax}
		for backoff.Sleep(m.life, pause) == nil && !m.tryOnce(&reason) {
			pause = later.Next()
		}
	})
}

// tryOnce reports whether there is nothing more to try.
func (m *Member) tryOnce(reason *error) bool {
	m.op.Lock()
	defer m.op.Unlock()
	if m.life.Err() != nil || m.get().err != *reason || !identity.Exists(m.dir) {
		return true
	}
	err := m.fromDisk()
	if err == nil {
		m.log.Info("takes part in the cluster again")
		return true
	}
	if errors.Is(err, keyring.ErrLocked) {
		m.showLocked()
		return true
	}
	if err.Error() != (*reason).Error() {
		m.log.Error("cannot take part in the cluster", "err", err)
	}
	*reason = err
	m.set(nil, err, "")
	return false
}

// managerEnd says why a manager could not go on. It is kept for the next daemon: a manager whose guarantees are in doubt ends its process, and the
// node's API and containers must not go down with it time and again.
type managerEnd struct {
	Reason string
	At     time.Time
	Times  int // in a row
}

const (
	endFile   = "manager-ended.json"
	holdFirst = 10 * time.Second
	holdMax   = 10 * time.Minute
	holdOver  = time.Hour // a manager that lasted so long has recovered
)

// endManager notes the reason and ends the process.
func (m *Member) endManager(code int, reason error) {
	m.log.Error("this node's manager cannot go on", "err", reason)
	e := readManagerEnd(m.dir)
	if time.Since(e.At) > holdOver {
		e.Times = 0
	}
	e = managerEnd{reason.Error(), time.Now(), e.Times + 1}
	b, err := json.Marshal(e)
	if err == nil {
		err = statefile.Write(filepath.Join(m.dir, endFile), b)
	}
	if err != nil {
		m.log.Error("note why the manager ended", "err", err)
	}
	os.Exit(code)
}

func readManagerEnd(dir string) (e managerEnd) {
	_, _ = statefile.Read(filepath.Join(dir, endFile), func(b []byte) error { return json.Unmarshal(b, &e) })
	return e
}

// hold is how long to leave the manager off, with the reason; 0: it may start.
func (e managerEnd) hold(now time.Time) (time.Duration, error) {
	if e.Times == 0 {
		return 0, nil
	}
	until := e.At.Add(backoff.Doubling{First: holdFirst, Max: holdMax}.At(e.Times - 1))
	if left := until.Sub(now); left > 0 && left <= holdMax { // more: the clock was set back
		return left, errkind.Unavailable("this node's manager could not go on: %s: it is started again at %s", e.Reason, until.Format(time.TimeOnly))
	}
	return 0, nil
}
