package standby

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volumepb"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var names = []string{"data", "log"}

// node has no containers. paused is called in their place.
type node struct {
	*Server
	dir    string
	paused func() error
}

func (n *node) WhilePaused(ctx context.Context, _ []string, _ time.Duration, _ string, read func(context.Context) error) error {
	return errors.Join(read(ctx), n.paused())
}

func (*node) Movable(...string) error { return nil }

type engine struct{ *node }

func (e engine) Promote(v volumes.Volume) error { return e.Store.PromoteStandby(v) }

func (e engine) RemoveMoved(_ []string, check func() error) error { return check() }

func (n *node) restart(reserve int64) {
	quiet := slog.New(slog.DiscardHandler)
	n.Server = New(Config{Store: must(volumes.New(n.dir, quiet)), Engine: engine{n}, Reserve: reserve, Logger: quiet})
}

// pair is a node with two volumes, and their standby.
type pair struct {
	t        *testing.T
	from, to *node
	stamps   []*volumepb.Stamp
	toID     string
	edit     func(*volumepb.Part) error // see editedStream
}

func newPair(t *testing.T) *pair {
	p := &pair{t: t, toID: "standby", from: &node{dir: t.TempDir(), paused: func() error { return nil }}, to: &node{dir: t.TempDir()}}
	p.from.restart(0)
	p.to.restart(0)
	for _, name := range names {
		v, _, err := p.from.Store.Create(volumes.Volume{Name: name, Labels: map[string]string{"a": "b"}})
		p.stamps = append(p.stamps, &volumepb.Stamp{Name: name, Id: must(v, err).ID, Generation: v.Generation})
	}
	return p
}

func (p *pair) dial(string, string) (volumepb.NodeStandbysClient, func(), error) {
	l, server := bufconn.Listen(1<<20), grpc.NewServer(grpc.WaitForHandlers(true))
	volumepb.RegisterNodeStandbysServer(server, p.to.Server)
	go func() { _ = server.Serve(l) }()
	intercept := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		opened, err := open(ctx, desc, conn, method, options...)
		return editedStream{opened, p.edit}, err
	}
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStreamInterceptor(intercept),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return l.Dial() }))
	return volumepb.NewNodeStandbysClient(conn), func() { conn.Close(); server.Stop() }, err
}

// write gives both volumes a content that is more than a sender keeps back.
func (p *pair) write(word string) {
	for _, name := range names {
		must(0, os.WriteFile(p.from.Store.Path(name)+"/file", []byte(strings.Repeat(word, 1<<18)), 0o600))
	}
}

func (p *pair) round() (*volumepb.Round, error) {
	r := &volumepb.Round{Id: rand.Text(), Volumes: p.stamps, ToNode: p.toID, Time: time.Now().UnixNano()}
	p.from.Join(p.dial)
	_, err := p.to.Expect(p.t.Context(), r)
	if err == nil {
		_, err = p.from.Send(p.t.Context(), r)
	}
	return r, api.FromGRPC(err)
}

// promote fails the test unless both copies are whole, and have a word.
func (p *pair) promote(word string) {
	p.t.Helper()
	sealed := must(p.to.Seal(p.t.Context(), &volumepb.Names{Names: names}))
	for _, v := range sealed.Volumes {
		v.Generation++
	}
	for range 2 { // a leader may not have heard the answer
		must(p.to.Server.Promote(p.t.Context(), sealed))
	}
	for _, name := range names {
		v := must(p.to.Store.Get(name))
		if got := string(must(os.ReadFile(p.to.Store.Path(name) + "/file"))); got != strings.Repeat(word, 1<<18) || v.Generation != 2 || v.Labels["a"] != "b" {
			p.t.Errorf("volume %+v has %.20q, want %q", v, got, word)
		}
	}
}

func TestCopyStaysWhole(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*pair)
		want  string // in the error
	}{
		"the sender dies half way": {func(p *pair) { p.from.paused = func() error { return errors.New("killed") } }, "killed"},
		"a full disk":              {func(p *pair) { p.to.restart(1 << 60) }, "too full"},
		"other data":               {func(p *pair) { must(0, p.from.Store.Stamp("log", "other", 1)) }, "not the data"},
		"an older generation":      {func(p *pair) { p.stamps[0].Generation-- }, "older one"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.write("old")
			must(p.round())
			p.write("newer")
			c.fault(p)
			if _, err := p.round(); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			p.to.restart(0)
			p.promote("old")
		})
	}
}

// The second volume cannot be written while the journal is applied, which leaves the copies as a crash would.
func TestJournalIsFinished(t *testing.T) {
	p := newPair(t)
	p.write("old")
	must(p.round())
	p.write("newer")
	obstacle := filepath.Join(p.to.copies.dir("log"), copyFile)
	p.from.paused = func() error { return errors.Join(os.Remove(obstacle), os.MkdirAll(obstacle+"/x", 0o700)) }
	if _, err := p.round(); err == nil {
		t.Fatal("the round has succeeded")
	}
	must(0, errors.Join(os.RemoveAll(obstacle), os.WriteFile(volumes.DataIn(p.to.copies.dir("log"))+"/file", []byte("half"), 0o600)))
	p.to.restart(0)
	p.promote("newer")
}

func TestDamagedCopyIsRepaired(t *testing.T) {
	p := newPair(t)
	p.write("old")
	must(p.round())
	must(0, os.Remove(volumes.DataIn(p.to.copies.dir("log"))+"/file"))
	p.write("newer")
	if _, err := p.round(); !errdefs.IsDataLoss(err) {
		t.Errorf("got %v", err)
	}
	if _, err := p.to.Seal(t.Context(), &volumepb.Names{Names: names}); err == nil {
		t.Error("it passes for whole")
	}
	must(p.round())
	p.promote("newer")
}

func TestOnlyAnnouncedRounds(t *testing.T) {
	p := newPair(t)
	r := must(p.round())
	if _, err := p.from.Send(t.Context(), r); !errdefs.IsPermissionDenied(api.FromGRPC(err)) {
		t.Errorf("a round was taken twice: %v", err)
	}
	must(p.to.Drop(t.Context(), &volumepb.DropRequest{Names: names}))
	if left := must(os.ReadDir(p.to.Store.Standbys())); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestReleaseKeepsLaterWrites(t *testing.T) {
	p := newPair(t)
	p.write("old")
	must(p.from.Release(t.Context(), must(p.round())))
	r := must(p.round())
	p.write("new")
	if _, err := p.from.Release(t.Context(), r); !errdefs.IsConflict(api.FromGRPC(err)) {
		t.Errorf("got %v", err)
	}
}

func (engine) Announce(string) {}

func (engine) LeftBehind([]string) []string { return nil }
