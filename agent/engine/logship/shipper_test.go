package logship

import (
	"bufio"
	"compress/gzip"
	"compress/zlib"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/tinylib/msgp/msgp"

	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/runtime/logs"
)

// world is a running container with its cache, and a shipper whose default sockets are in a directory of the test.
type world struct {
	*testing.T
	*Shipper
	dir   string
	rec   record.Container
	cache *logs.Writer
	ended chan struct{}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T, driver string) *world {
	w := &world{T: t, dir: t.TempDir(), ended: make(chan struct{}), rec: record.Container{
		ID: "0123456789abcdef", Name: "web", Config: &container.Config{Image: "app", Labels: map[string]string{"_my.team": "a\nb"}},
		HostConfig: &container.HostConfig{LogConfig: container.LogConfig{Type: driver, Config: map[string]string{}}}, State: record.State{Status: container.StateRunning}}}
	var work sync.WaitGroup
	watcher := must(logs.NewWatcher())
	work.Go(func() { _ = watcher.Run(t.Context()) })
	w.Shipper = New(Config{Dir: func(string) string { return w.dir }, Hostname: "node", SyslogSocket: w.dir + "/s", JournalSocket: w.dir + "/j",
		Watcher: watcher, Logger: slog.New(slog.DiscardHandler), Go: work.Go})
	w.cache = must(logs.Open(logs.Config{Path: logopts.File(w.dir, w.rec), Format: logs.Local, MaxSize: 1000, MaxFiles: 100, Compress: true}))
	t.Cleanup(func() {
		work.Wait()
		_ = w.cache.Close()
	})
	return w
}

func (w *world) Record() record.Container { return w.rec }

func (w *world) AwaitEnd(ctx context.Context, _ time.Duration) bool {
	select {
	case <-w.ended:
		return true
	case <-ctx.Done():
		return false
	}
}

func (w *world) start(options string) {
	for kv := range strings.FieldsSeq(options) {
		k, v, _ := strings.Cut(kv, "=")
		w.rec.HostConfig.LogConfig.Config[k] = v
	}
	must(logopts.Parse(w.rec.HostConfig.LogConfig))
	must(w.Open(w.Context(), w))(w.Context())
}

func (w *world) print(stream, text string) { must(w.cache.Stream(stream, nil).Write([]byte(text))) }

func (w *world) listen(network, addr string) net.Listener {
	l := must(net.Listen(network, addr))
	limit := time.AfterFunc(time.Minute, func() { l.Close() })
	w.Cleanup(func() { limit.Stop(); l.Close() })
	return l
}

func (w *world) accept(l net.Listener) net.Conn {
	c := must(l.Accept())
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	w.Cleanup(func() { c.Close() })
	return c
}

func (w *world) datagrams(network, addr string) (bound string, next func() string) {
	c := must(net.ListenPacket(network, addr))
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	w.Cleanup(func() { c.Close() })
	return c.LocalAddr().String(), func() string {
		b := make([]byte, 64<<10)
		n, _, err := c.ReadFrom(b)
		return string(b[:must(n, err)])
	}
}

func (w *world) match(got string, patterns ...string) {
	w.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(got) {
			w.Errorf("got %.500q, want %q", got, p)
		}
	}
}

func TestSyslog(t *testing.T) {
	for options, want := range map[string]string{
		"": `^<27>\w+ +\d+ [\d:]{8} 0123456789ab\[\d+\]: oops\n$`,
		"syslog-format=rfc3164 syslog-facility=local1 tag={{.Name}}": `^<139>\w+ +\d+ [\d:]{8} node web\[\d+\]: oops\n$`,
		"syslog-format=rfc5424micro tag=x":                           `^<27>1 \S+\.\d{6}\S+ node x \d+ x - oops\n$`,
	} {
		w := newWorld(t, "syslog")
		if _, err := w.Open(t.Context(), w); err == nil {
			t.Error("it starts without its collector")
		}
		_, next := w.datagrams("unixgram", w.cfg.SyslogSocket)
		w.start(options)
		w.print("stderr", "oops\n")
		w.match(next(), want)
	}
}

func TestSyslogTLS(t *testing.T) {
	w := newWorld(t, "syslog")
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	must(0, os.WriteFile(w.dir+"/ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o600))
	l, lines := tls.NewListener(w.listen("tcp", "127.0.0.1:0"), certified.TLS), make(chan string, 2)
	go func() {
		for range 2 {
			line, _ := bufio.NewReader(w.accept(l)).ReadString('\n')
			lines <- line
		}
	}()
	w.rec.HostConfig.LogConfig.Config["syslog-address"] = "tcp+tls://" + l.Addr().String()
	_, err := w.Open(t.Context(), w)
	w.match(fmt.Sprint(err), "certificate")
	w.start("syslog-format=rfc5424 syslog-tls-ca-cert=" + w.dir + "/ca")
	w.print("stdout", "hello\n")
	length, line, _ := strings.Cut(<-lines+<-lines, " ")
	w.match(length+line, fmt.Sprintf(`^%d<30>1 .* - hello\n$`, len(line)))
}

func TestJournald(t *testing.T) {
	w := newWorld(t, "journald")
	_, next := w.datagrams("unixgram", w.cfg.JournalSocket)
	w.start("labels=_my.team")
	w.print("stdout", strings.Repeat("x", 16<<10)+"end\n")
	w.match(next(), "\nCONTAINER_PARTIAL_MESSAGE=true\n")
	w.match(next(), "^MESSAGE=end\nPRIORITY=6\n", "ORDINAL=2\nCONTAINER_PARTIAL_LAST=true\n", "\nCONTAINER_NAME=web\n", "\nMY_TEAM\n\x03\x00{7}a\nb\n")
}

func TestGELF(t *testing.T) {
	var long string
	for range 400 {
		long += rand.Text()
	}
	for kind, unpack := range map[string]func(io.Reader) io.Reader{
		"gzip": func(r io.Reader) io.Reader { return must(gzip.NewReader(r)) },
		"zlib": func(r io.Reader) io.Reader { return must(zlib.NewReader(r)) },
		"none": func(r io.Reader) io.Reader { return r },
	} {
		w := newWorld(t, "gelf")
		addr, next := w.datagrams("udp", "127.0.0.1:0")
		w.start("gelf-address=udp://" + addr + " gelf-compression-type=" + kind)
		w.print("stderr", long+"\n")
		first := next()
		chunks := make([]string, first[11])
		chunks[first[10]] = first[12:]
		for range len(chunks) - 1 {
			c := strings.TrimPrefix(next(), "\x1e\x0f"+first[2:10])
			chunks[c[0]] = c[2:]
		}
		w.match(string(must(io.ReadAll(unpack(strings.NewReader(strings.Join(chunks, "")))))), `"short_message":"`+long+`"`, `"level":3`, `"_container_name":"web"`)
	}
	w := newWorld(t, "gelf")
	l := w.listen("tcp", "127.0.0.1:0")
	w.start("gelf-address=tcp://" + l.Addr().String())
	w.print("stdout", "hello\n")
	w.match(must(bufio.NewReader(w.accept(l)).ReadString(0)), `^{.*"host":"node".*"short_message":"hello".*}\x00$`)
}

// TestFluentd: a line waits for a collector that is not there yet, and is repeated until it is acknowledged.
func TestFluentd(t *testing.T) {
	w := newWorld(t, "fluentd")
	w.start("fluentd-async=true fluentd-request-ack=true fluentd-retry-wait=1ms tag=t fluentd-address=unix://" + w.dir + "/f")
	w.print("stdout", "one\ntwo\n")
	l := w.listen("unix", w.dir+"/f")
	read := func(c net.Conn, want string) string {
		m := must(msgp.NewReader(c).ReadIntf()).([]any)
		w.match(fmt.Sprint(m[:3]), `^\[t \d{10} map\[container_id:0123456789abcdef container_name:/web log:`+want+` source:stdout`)
		return m[3].(map[string]any)["chunk"].(string)
	}
	c := w.accept(l)
	read(c, "one")
	c.Close()
	c = w.accept(l)
	must(c.Write(msgp.AppendMapStrStr(nil, map[string]string{"ack": read(c, "one")})))
	read(c, "two")
}

// TestResume: each follower sends what was written since the one before, over rotations, and nothing twice.
func TestResume(t *testing.T) {
	w := newWorld(t, "syslog")
	l := w.listen("unix", w.cfg.SyslogSocket)
	close(w.ended)
	for round := range 3 {
		want := "^"
		for i := range 40 {
			w.print("stdout", fmt.Sprintf("a%d.%d\nb\n", round, i))
			want += fmt.Sprintf(".*: a%d.%d\n.*: b\n", round, i)
		}
		w.Resume(t.Context(), w)
		w.match(string(must(io.ReadAll(w.accept(l)))), want+"$")
		w.Drain(w.rec.ID)
	}
}
