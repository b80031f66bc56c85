package logship

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/docker/go-connections/tlsconfig"

	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/manager/api/remotelog"
	"skein/runtime/textfile"
)

const (
	dialTimeout = 10 * time.Second
	ioTimeout   = time.Minute // for one message, unless an option says otherwise
	retryWait   = time.Second // likewise
)

// options are a container's log options, which package remotelog has checked.
type options map[string]string

func (o options) flag(key string) bool {
	on, _ := strconv.ParseBool(o[key])
	return on
}

func (o options) duration(key string) time.Duration {
	d, _ := time.ParseDuration(o[key])
	return d
}

func (o options) number(key string, otherwise int) int {
	if n, err := strconv.Atoi(o[key]); err == nil {
		return n
	}
	return otherwise
}

// source is what the protocols say about where lines come from, and how.
type source struct {
	container     record.Container
	hostname, tag string
	extra         map[string]string // labels and variables that the options chose
	opts          options
	addr          remotelog.Address
}

// protocol writes one message.
type protocol func(net.Conn, message) error

// sender keeps the connection of one container to its collector. One goroutine uses it.
type sender struct {
	source
	write     protocol
	log       *slog.Logger
	conn      net.Conn
	connected time.Time
	reader    sync.WaitGroup
	failing   bool // and the daemon's log says so
}

func newSender(cfg Config, r record.Container) (*sender, error) {
	lc := r.HostConfig.LogConfig
	addr, err := remotelog.ParseAddress(lc.Type, lc.Config)
	if err != nil {
		return nil, err
	}
	extra := logopts.Details(r)
	s := &sender{source: source{r, cfg.Hostname, r.ID[:12], extra, lc.Config, addr}, log: cfg.Logger.With("container", r.Name, "driver", lc.Type)}
	if lc.Config["tag"] != "" {
		s.tag = extra["tag"]
		delete(extra, "tag")
	}
	switch lc.Type {
	case remotelog.Syslog:
		s.addr, s.write = cmp.Or(addr, remotelog.Address{Network: "unix", Addr: cfg.SyslogSocket}), syslog(s.source)
	case remotelog.Journald:
		s.addr, s.write = remotelog.Address{Network: "unixgram", Addr: cfg.JournalSocket}, journald(s.source)
	case remotelog.Fluentd:
		s.write = fluentd(s.source)
	case remotelog.GELF:
		s.write = gelf(s.source)
	}
	return s, nil
}

func (s *sender) dial(ctx context.Context) (net.Conn, error) {
	d := &net.Dialer{Timeout: dialTimeout}
	if !s.addr.TLS {
		conn, err := d.DialContext(ctx, s.addr.Network, s.addr.Addr)
		if errors.Is(err, syscall.EPROTOTYPE) { // syslog's socket is of either kind
			return d.DialContext(ctx, "unixgram", s.addr.Addr)
		}
		return conn, err
	}
	config, err := s.tlsConfig()
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: d, Config: config}).DialContext(ctx, s.addr.Network, s.addr.Addr)
}

// tlsConfig reads the files anew for each connection, so that renewed certificates are used.
func (s *sender) tlsConfig() (*tls.Config, error) {
	config := tlsconfig.ClientDefault()
	config.InsecureSkipVerify = s.opts.flag("syslog-tls-skip-verify")

	if caFile := s.opts["syslog-tls-ca-cert"]; caFile != "" && !config.InsecureSkipVerify {
		roots, err := x509.SystemCertPool()
		if err != nil {
			return nil, err
		}
		if err := textfile.AddCertificates(roots, caFile); err != nil {
			return nil, fmt.Errorf("syslog-tls-ca-cert: %w", err)
		}
		config.RootCAs = roots
	}

	if certFile, keyFile := s.opts["syslog-tls-cert"], s.opts["syslog-tls-key"]; certFile != "" || keyFile != "" {
		pair, err := textfile.LoadKeyPair(certFile, keyFile)
		if err != nil {
			return nil, fmt.Errorf("syslog-tls-cert and syslog-tls-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func (s *sender) connect(ctx context.Context) error {
	conn, err := s.dial(ctx)
	if err != nil {
		return err
	}
	s.conn, s.connected = conn, time.Now()
	if s.addr.Network == "tcp" && !s.opts.flag("fluentd-request-ack") {
		s.reader.Go(func() { // the first write to a connection that the collector has closed would succeed, and be lost
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		})
	}
	return nil
}

func (s *sender) close() {
	if s.conn != nil {
		s.conn.Close()
		s.reader.Wait()
		s.conn = nil
	}
}

// send tries until the message is sent, or as often as the options allow and then drops it. It fails only when ctx ends.
func (s *sender) send(ctx context.Context, m message) error {
	for tries := 0; ; tries++ {
		stale := s.conn != nil
		err := s.try(ctx, m)
		if err == nil {
			s.failing = false
			return nil
		}
		s.close()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, syscall.EMSGSIZE):
			s.log.Warn("dropping a log line that is too long for a datagram")
			return nil
		case stale:
			continue // a new connection may work at once
		case !s.failing:
			s.failing = true
			s.log.Warn("cannot send to the log collector", "err", err)
		}
		if tries >= s.opts.number("fluentd-max-retries", s.opts.number("gelf-tcp-max-reconnect", math.MaxInt)) {
			return nil
		}
		select {
		case <-time.After(cmp.Or(s.opts.duration("fluentd-retry-wait"), time.Duration(s.opts.number("gelf-tcp-reconnect-delay", 0))*time.Second, retryWait)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *sender) try(ctx context.Context, m message) error {
	if every := s.opts.duration("fluentd-async-reconnect-interval"); every > 0 && time.Since(s.connected) > every {
		s.close()
	}
	if s.conn == nil {
		if err := s.connect(ctx); err != nil {
			return err
		}
	}
	conn := s.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := conn.SetWriteDeadline(time.Now().Add(cmp.Or(s.opts.duration("fluentd-write-timeout"), ioTimeout))); err != nil {
		return err
	}
	return s.write(conn, m)
}
