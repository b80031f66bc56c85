package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/manager/api/endpoint"
)

// simWorld is the planner's world in virtual time. It protects the planner from nothing:
// whichever machine answers at a login does what it is told.
type simWorld struct {
	mu      sync.Mutex
	servers []*server
	// ours is the owner's cluster. foreign is another one that the same SSH key opens.
	ours, foreign *simCluster
	clusters      []*simCluster
	// names says where each SSH name leads now, and connections where it led when the command logged in.
	names, connections map[string]*server
	context            contextRecord
	// release and backup are files on the laptop.
	release upgrade.Release
	backup  *simCluster
	serial  int

	// targets are the machines that the running command was told to change.
	targets []*server
	// mishap is the one accident that awaits the running command, if any.
	mishap *mishap
	kill   context.CancelFunc
	killed bool

	// turns are the terminals whose commands have changed something, in that order.
	turns []string
	// refusesLabels makes the cluster refuse each change of its own labels.
	refusesLabels bool
	// atRisk has the services and standby copies that the managers name before a removal.
	atRisk endpoint.Removal

	defect defect
	broken rule
	log    strings.Builder
}

// server is a machine at a provider or at home.
type server struct {
	name    string
	address netip.Addr
	// A machine in a cloud has a security group, and a public address that is on none of its devices.
	group      *securityGroup
	natAddress netip.Addr
	// latency differs for each machine, so that calls made side by side arrive in the same order in every run.
	latency                          time.Duration
	behindNAT, lacksTun, hasFirewall bool

	off bool
	// cutOff means that it runs, and neither the laptop nor any node reaches it.
	cutOff             bool
	dropsSSH, dropsUDP bool
	// rebootsAt is set from the order to reboot until the machine is back.
	rebootsAt time.Time
	boots     int
	// restartedAt is when a command last restarted the daemon for another address.
	restartedAt time.Time

	system
}

// system is what a reinstallation wipes.
type system struct {
	machineID string
	// version is empty without the package.
	version string
	running bool
	// servesAt is when a restarted daemon answers again.
	servesAt time.Time
	// allowed are the sources that the firewall admits, and onTrial those that it admits for a test.
	allowed, onTrial []string
	cluster          *simCluster
	nodeID           string
	// lostAddress is set while the daemon advertises a former address.
	lostAddress netip.Addr
	// chosenAddress is set while the daemon advertises an address behind NAT, which may be a former one.
	chosenAddress netip.Addr
}

const bootTime = 20 * time.Second

func (s *server) String() string        { return s.name }
func (s *server) login() remote.Machine { return remote.Machine{User: "root", Host: s.name} }

func (s *server) online() bool {
	booting := !s.rebootsAt.IsZero() && time.Now().After(s.rebootsAt)
	return !s.off && !s.cutOff && !booting
}

func (s *server) serves() bool { return s.online() && s.running && !time.Now().Before(s.servesAt) }

func (s *server) sources() []string { return slices.Concat(s.allowed, s.onTrial) }

// admits reports whether the firewall lets another machine in at the node's address.
func (s *server) admits(from *server) bool { return s.admitsAt(from, s.advertised()) }

// admitsAt is admits for any address. A machine at home does not come from its own address.
func (s *server) admitsAt(from *server, address netip.Addr) bool {
	if s == from || !s.hasFirewall || slices.Contains(s.sources(), "any") {
		return true
	}
	return !from.behindNAT && slices.Contains(s.sources(), from.sourceToward(address).String())
}

// calls reports whether a TCP connection to the cluster's port of another machine succeeds.
func (s *server) calls(to *server) bool {
	if to == nil || to.cluster == nil || !s.online() || !to.serves() {
		return false
	}
	return s == to || s.passesProvider(to, to.advertised()) && !to.lostAddress.IsValid() && to.admits(s)
}

func (w *simWorld) newID(prefix string) string {
	w.serial++
	return fmt.Sprintf("%s-%d", prefix, w.serial)
}

// advance lets everything happen that is due by now.
func (w *simWorld) advance() {
	for _, s := range w.servers {
		if !s.rebootsAt.IsZero() && time.Since(s.rebootsAt) > bootTime {
			s.rebootsAt = time.Time{}
			s.boots++
			s.running = s.version != ""
			delete(w.connections, s.name)
		}
	}
	for _, c := range w.clusters {
		c.advance()
	}
}

// Write puts the planner's output into the log.
func (w *simWorld) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (w *simWorld) note(format string, args ...any) { fmt.Fprintf(&w.log, "# "+format+"\n", args...) }

func (w *simWorld) violate(r rule, format string, args ...any) {
	w.broken = cmp.Or(w.broken, r)
	w.note("BROKEN: %s: %s", r, fmt.Sprintf(format, args...))
}

// A mishap strikes at one call of a command.
type mishap struct {
	// after counts the calls that pass first. Most calls only read, so some mishaps count only the others.
	after      int
	onlyWrites bool
	// arrives says whether the call has its effect. Its reply is lost either way.
	arrives bool
	strike  func(login remote.Machine)
}

type access bool

const (
	reads  access = false
	writes access = true
)

var (
	errSimUnreachable = errors.New("ssh: no route to host")
	errSimLost        = errors.New("ssh: connection lost")
)

// simLink is the way to whichever machine answers at a login.
type simLink struct {
	*simWorld
	login remote.Machine
}

// keptLoginKey is the SSH name under which a context has a *keptLogin.
type keptLoginKey string

// keptLogin has the machine that the first call of its context has reached.
type keptLogin struct{ to *server }

func (l simLink) keepLogin(ctx context.Context) (context.Context, error) {
	return context.WithValue(ctx, keptLoginKey(l.login.Host), &keptLogin{}), nil
}

// call runs one request on the machine.
func (l simLink) call(ctx context.Context, kind access, request func(*server) error) error {
	named := slices.IndexFunc(l.servers, func(s *server) bool { return s.name == l.login.Host })
	if named < 0 {
		return errSimUnreachable
	}
	time.Sleep(l.servers[named].latency)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.killed {
		return context.Canceled
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	l.advance()
	defer l.advance()
	s := cmp.Or(l.connections[l.login.Host], l.names[l.login.Host])
	if kept, isKept := ctx.Value(keptLoginKey(l.login.Host)).(*keptLogin); isKept {
		if kept.to != nil && kept.to != l.connections[l.login.Host] {
			return errSimLost
		}
		kept.to = s
	}
	delete(l.connections, l.login.Host)
	if !s.online() || s.dropsSSH {
		return errSimUnreachable
	}
	if m := l.mishap; m != nil && (kind == writes || !m.onlyWrites) {
		m.after--
		if m.after < 0 {
			l.mishap = nil
			if m.arrives {
				_ = request(s) // nobody learns the outcome
			}
			m.strike(l.login)
			return errSimLost
		}
	}
	l.connections[l.login.Host] = s
	if kind == writes {
		l.noteTurn(terminalOf(ctx))
	}
	return request(s)
}

// change runs a request that only the command's own machines may get.
func (l simLink) change(ctx context.Context, what string, request func(*server) error) error {
	return l.call(ctx, writes, func(s *server) error {
		if !slices.Contains(l.targets, s) || s.cluster == l.foreign {
			l.violate(onlyNamedMachines, "%s on machine %s", what, s)
		}
		return request(s)
	})
}

// answer returns what a request has read, unless its reply is lost.
func answer[T any](ctx context.Context, l simLink, read func(*server) (T, error)) (T, error) {
	var result, nothing T
	err := l.call(ctx, reads, func(s *server) (err error) {
		result, err = read(s)
		return err
	})
	if err != nil {
		return nothing, err
	}
	return result, nil
}

func (w *simWorld) shell(login remote.Machine) shell      { return simShell{simLink{w, login}} }
func (w *simWorld) daemon(login remote.Machine) daemonAPI { return simDaemon{simLink{w, login}} }

func cloneRecord(record contextRecord) contextRecord {
	record.managers = slices.Clone(record.managers)
	record.logins = maps.Clone(record.logins)
	record.nodes = nil // a real context does not return them either
	return record
}

func (w *simWorld) loadContext() (contextRecord, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.defect == forgetsTheCluster {
		return contextRecord{name: w.context.name}, nil
	}
	return cloneRecord(w.context), nil
}

func (w *simWorld) saveContext(record contextRecord) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.killed {
		return context.Canceled
	}
	if w.defect != savesOnlyOnce || w.context.clusterID == "" {
		w.context = cloneRecord(record)
	}
	return nil
}

func (w *simWorld) findPackage(_ context.Context, _, format string) (packageFile, error) {
	if w.defect == refusesEverything {
		return packageFile{}, errors.New("no package")
	}
	return packageFile{path: "skein." + format, format: format, version: w.release.Version}, nil
}

func (*simWorld) caller() (owner, command string) { return "ann@laptop", "skein machine" }

// ask stands for an owner who agrees without reading.
func (w *simWorld) ask(string) (string, error) { return "yes", nil }
