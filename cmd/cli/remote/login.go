package remote

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"
)

// retryPause follows a failed login. "ufw limit" refuses the sixth connection in 30 s and counts a refused one twice,
// so a ban ends only if at most two earlier attempts lie within that time.
const retryPause = 11 * time.Second

// logins are those of this process.
var logins = struct {
	sync.Mutex
	current map[Machine]*login
	running map[*login]bool
}{current: map[Machine]*login{}, running: map[*login]bool{}}

// login is the life of one ssh process.
type login struct {
	machine Machine
	stop    context.CancelFunc
	ended   chan struct{}

	ready  chan struct{} // closed when one of the next three is set
	relay  *relay
	direct *conn // to the daemon, if the key may run nothing else
	err    error

	// The lock of logins guards the rest.
	failedAt  time.Time
	waiters   int
	prompting bool
}

// keptLogin is the key of a context's *login to a machine.
type keptLogin Machine

// KeepLogin logs in, and returns a context whose calls to the machine all use that login. If it is lost, they fail with
// ErrConnectionLost, because a new one could lead to another machine.
func (m Machine) KeepLogin(ctx context.Context) (context.Context, error) {
	l, err := m.liveLogin(ctx)
	if err != nil {
		return nil, err
	}
	if l.relay == nil {
		return nil, m.restrictedKeyError()
	}
	return context.WithValue(ctx, keptLogin(l.machine), l), nil
}

// login returns the machine's login, which it makes if there is none.
func (m Machine) login(ctx context.Context) (*login, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	m.Socket = ""
	if kept, isKept := ctx.Value(keptLogin(m)).(*login); isKept {
		return kept, nil
	}

	logins.Lock()
	l := logins.current[m]
	if l == nil || l.mayRetry(time.Now()) {
		l = startLogin(m)
		logins.current[m] = l
		logins.running[l] = true
	}
	l.waiters++
	logins.Unlock()
	defer l.update(func() { l.waiters-- })
	select {
	case <-l.ready:
		return l, l.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// liveLogin is login for what cannot be tried twice. It first finds out whether the login has died unnoticed, as in a reboot.
func (m Machine) liveLogin(ctx context.Context) (*login, error) {
	l, err := m.login(ctx)
	if err != nil || l.relay == nil {
		return l, err
	}
	probe, err := l.relay.open(ctx, []string{"true"})
	if err != nil {
		return m.login(ctx)
	}
	return l, probe.Close()
}

func (l *login) mayRetry(now time.Time) bool {
	return !l.failedAt.IsZero() && now.Sub(l.failedAt) >= retryPause
}

// update applies a change under the lock. A login goes on when its callers give up, because they may be polling
// with a short timeout. But it ends rather than ask the person a question whose answer nobody waits for.
func (l *login) update(change func()) {
	logins.Lock()
	defer logins.Unlock()
	change()
	if l.prompting && l.waiters == 0 && logins.current[l.machine] == l {
		delete(logins.current, l.machine)
		l.stop()
	}
}

// retire makes the next caller log in again. It reports whether the login was still the current one.
func (l *login) retire() bool {
	logins.Lock()
	defer logins.Unlock()
	if logins.current[l.machine] != l {
		return false
	}
	delete(logins.current, l.machine)
	return true
}

func startLogin(m Machine) *login {
	ctx, stop := context.WithCancel(context.Background())
	l := &login{machine: m, stop: stop, ready: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		l.run(ctx)
		stop()
		l.update(func() { delete(logins.running, l) })
		close(l.ended)
	}()
	return l
}

func (l *login) run(ctx context.Context) {
	p, restricted, err := l.connect(ctx)
	switch {
	case err != nil:
		l.err = err
		l.update(func() { l.failedAt = time.Now() })
		close(l.ready)
	case restricted:
		l.direct = newConn()
		close(l.ready)
		l.serveDirect(ctx, p)
	default:
		l.relay = newRelay()
		close(l.ready)
		l.serveRelay(ctx, p)
	}
}

func (l *login) connect(ctx context.Context) (p *process, restricted bool, err error) {
	env, stopPrompts := servePrompts(ctx, func(prompting bool) {
		l.update(func() { l.prompting = prompting })
	})
	defer stopPrompts()
	p, err = startSSH(ctx, l.machine, env)
	if err != nil {
		return nil, false, err
	}
	stopNotices := l.showNotices(ctx, &p.stderr)
	restricted, err = p.greet()
	stopNotices()
	if err != nil {
		exitCode, output := p.wait()
		return nil, false, loginError(l.machine, exitCode, output)
	}
	p.loggedIn.Store(true)
	return p, restricted, nil
}

func (l *login) serveRelay(ctx context.Context, p *process) {
	go l.relay.writeRequests(p.stdin, ctx.Done())
	watch := &silenceWatch{from: p.stdout}
	if p.needsHeartbeat {
		go watch.run(ctx, l.stop)
	}
	err := l.relay.readFrames(bufio.NewReaderSize(watch, p.stdout.Size()))
	l.retire()
	garbled := errors.Is(err, errGarbled)
	if garbled {
		l.stop()
	}
	exitCode, output := p.wait()
	if garbled {
		output = err.Error()
	}
	if watch.expired.Load() {
		output = "the machine has stopped answering"
	}
	l.relay.fail(l.lost(exitCode, output))
}

// serveDirect carries the one connection that a restricted key gives for each login.
func (l *login) serveDirect(ctx context.Context, p *process) {
	go func() {
		_, _ = io.Copy(p.stdin, l.direct.input) // Failures show in the exit code of ssh.
		_ = p.stdin.Close()
	}()
	go func() {
		select {
		case <-l.direct.closed:
			l.stop()
		case <-ctx.Done():
			_ = l.direct.output.SetWriteDeadline(time.Now()) // The caller may have stopped reading.
		}
	}()
	_, _ = io.Copy(l.direct.output, p.stdout)
	var failure error
	if exitCode, output := p.wait(); exitCode != 0 {
		failure = l.lost(exitCode, output)
	}
	l.direct.end(failure)
}

func (l *login) lost(exitCode int, output string) error {
	return &Error{Machine: l.machine, Kind: ErrConnectionLost, Detail: lastWords(output, exitCode)}
}

// CloseAll ends the ssh processes of this process, and waits for them.
func CloseAll() {
	logins.Lock()
	running := logins.running
	logins.running = map[*login]bool{}
	clear(logins.current)
	logins.Unlock()
	for l := range running {
		l.stop()
	}
	for l := range running {
		<-l.ended
	}
}
