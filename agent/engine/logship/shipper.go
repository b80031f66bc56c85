// Package logship sends the logs of containers to syslog, journald, fluentd and GELF collectors.
//
// The supervisor writes every line to the container's cache, which also serves docker logs. The shipper follows that file and remembers how far
// it got. So a container never waits for a collector, and what it writes while collector or daemon are down is sent later, as far as the cache
// holds it. After a crash of the daemon the last lines may be sent twice.
package logship

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/manager/api/remotelog"
	"skein/runtime/logs"
	"skein/runtime/reason"
)

// Where a node's own log services listen.
const (
	SyslogSocket  = "/dev/log"
	JournalSocket = "/run/systemd/journal/socket"
)

// drainLimit is how long the cache of a removed container waits for its collector.
const drainLimit = time.Minute

// Container is a container whose log is sent.
type Container interface {
	Record() record.Container
	AwaitEnd(ctx context.Context, timeout time.Duration) bool
}

// Config is what New needs. All members are required.
type Config struct {
	Dir                         func(id string) string // of a container's files
	Hostname                    string
	SyslogSocket, JournalSocket string
	Watcher                     *logs.Watcher
	Logger                      *slog.Logger
	Go                          func(func()) // starts a goroutine that the caller waits for
}

// Shipper sends the logs of a node's containers. Methods are safe for concurrent use, and do nothing for containers with other log drivers.
type Shipper struct {
	cfg       Config
	mu        sync.Mutex
	followers map[string]follower // by container
}

type follower struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// New returns a Shipper that follows nothing yet.
func New(cfg Config) *Shipper { return &Shipper{cfg: cfg, followers: map[string]follower{}} }

// Open connects to the collector of a container that is about to start. The caller must call follow when the start has succeeded or failed. It
// returns at once; lines are sent until the run is over and all are sent, or until its context ends.
func (s *Shipper) Open(ctx context.Context, c Container) (follow func(context.Context), err error) {
	r := c.Record()
	if !remotelog.Is(r.HostConfig.LogConfig.Type) {
		return func(context.Context) {}, nil
	}
	out, err := newSender(s.cfg, r)
	if err == nil && !out.opts.flag("fluentd-async") {
		err = out.connect(ctx)
	}
	if err != nil {
		return nil, reason.LogDriver.Mark(fmt.Errorf("failed to initialize logging driver: %w", err))
	}
	return func(ctx context.Context) { s.follow(ctx, c, out) }, nil
}

// Resume goes on where an earlier daemon stopped.
func (s *Shipper) Resume(ctx context.Context, c Container) {
	r := c.Record()
	if !remotelog.Is(r.HostConfig.LogConfig.Type) || !r.State.Active() && loadCursor(s.cursorPath(r.ID)).Finished.Equal(r.State.StartedAt) {
		return
	}
	out, err := newSender(s.cfg, r)
	if err != nil {
		s.cfg.Logger.Error("send the log of a container", "container", r.Name, "err", err)
		return
	}
	s.follow(ctx, c, out)
}

// Drain waits until the lines of a removed container are sent, or given up. Then its files can be deleted.
func (s *Shipper) Drain(id string) {
	s.mu.Lock()
	f, ok := s.followers[id]
	delete(s.followers, id)
	s.mu.Unlock()
	if ok {
		defer time.AfterFunc(drainLimit, func() {
			s.cfg.Logger.Warn("dropping unsent log lines of a removed container", "container", id)
			f.cancel()
		}).Stop()
		<-f.done
	}
}

func (s *Shipper) cursorPath(id string) string {
	return filepath.Join(s.cfg.Dir(id), "log-cursor.json")
}

// follow replaces the follower of the run before, which may still have lines to send.
func (s *Shipper) follow(ctx context.Context, c Container, out *sender) {
	r := c.Record()
	ctx, cancel := context.WithCancel(ctx)
	done, ended := make(chan struct{}), make(chan struct{})
	s.mu.Lock()
	before, replaces := s.followers[r.ID]
	s.followers[r.ID] = follower{cancel, done}
	s.mu.Unlock()
	s.cfg.Go(func() {
		if c.AwaitEnd(ctx, -1) {
			close(ended)
		}
	})
	s.cfg.Go(func() {
		defer close(done)
		defer cancel()
		defer out.close()
		if replaces {
			before.cancel()
			<-before.done
		}
		if err := s.ship(ctx, r, out, ended); err != nil {
			out.log.Error("send the log of a container", "err", err)
		}
	})
}

func (s *Shipper) ship(ctx context.Context, r record.Container, out *sender, ended <-chan struct{}) error {
	at := loadCursor(s.cursorPath(r.ID))
	sent := at.skipper()
	parts := map[string]message{} // by stream: the last part of a line that goes on
	err := logs.Read(ctx, logopts.File(s.cfg.Dir(r.ID), r), logs.Options{Follow: true, Watcher: s.cfg.Watcher, Done: ended}, func(l logs.Line) error {
		m := newMessage(l, parts)
		if sent(l.Time) {
			return nil
		}
		if err := out.send(ctx, m); err != nil {
			return err
		}
		at.advance(l.Time)
		return nil
	})
	var finished time.Time
	if err == nil && ctx.Err() == nil {
		finished = r.State.StartedAt
	}
	return errors.Join(err, at.close(finished))
}

// message is a line, or a part of a long one.
type message struct {
	logs.Line        // its text without the line feed
	part      int    // from 1; 0 for a whole line
	partID    string // the same for all parts of a line
	more      bool   // another part follows
}

func newMessage(l logs.Line, parts map[string]message) message {
	m := message{Line: l, more: l.Continued()}
	m.Text = bytes.TrimSuffix(l.Text, []byte("\n"))
	if before := parts[l.Stream]; before.more {
		m.part, m.partID = before.part+1, before.partID
	} else if m.more {
		m.part, m.partID = 1, record.NewID()
	}
	parts[l.Stream] = m
	return m
}

// severity is syslog's: error for stderr, otherwise info.
func (m message) severity() int {
	if m.Stream == "stderr" {
		return 3
	}
	return 6
}
