package remote

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"root@a": "root@a", "alias": "alias", "ssh://ann@a:2222/run/x.sock": "ann@a:2222", "ann@[2001:db8::1]:22": "ann@[2001:db8::1]:22", "[2001:db8::1]": "[2001:db8::1]",
		"": "", "-oProxyCommand=x": "", "ann@-x": "", "ann:secret@a": "", "a b": "", "a?b": "",
	} {
		m, err := Parse(text)
		if (err != nil) != (want == "") || m.String() != want {
			t.Errorf("%q is %q, %v; want %q", text, m, err, want)
		}
	}
}

func TestOptionsYieldToTheConfiguration(t *testing.T) {
	for want, settings := range map[string]map[string]string{
		"-o ServerAliveInterval=5 -o ServerAliveCountMax=24": {"serveraliveinterval": "0", "serveralivecountmax": "3"},
		"-o ConnectTimeout=20 -o ServerAliveInterval=5":      {"connecttimeout": "none", "serveraliveinterval": "0"},
		"-o ServerAliveInterval=5":                           {"connecttimeout": "3", "serveraliveinterval": "300", "batchmode": "yes"},
		"":                                                   {"connecttimeout": "60", "serveraliveinterval": "300", "controlpath": "/tmp/mine"},
	} {
		if got := strings.Join(optionsFor(settings), " "); got != want {
			t.Errorf("%v: got %q, want %q", settings, got, want)
		}
	}
}

func TestTimeoutWaitsForThePerson(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		terminalTurn <- struct{}{}
		time.Sleep(time.Minute)
		<-terminalTurn
		answered := time.Now()
		<-ctx.Done()
		if waited := time.Since(answered).Round(time.Second); waited != 2*time.Second {
			t.Errorf("the time was up %v after the answer", waited)
		}
	})
}

// The rules of "ufw limit" note each connection, refuse it if six are noted within 30 s, and then note it again.
func TestPollingLetsABanEnd(t *testing.T) {
	start := time.Now()
	noted := slices.Repeat([]time.Time{start}, 10)
	l := login{failedAt: start}
	for now := start; now.Sub(start) < 40*time.Second; now = now.Add(100 * time.Millisecond) {
		if !l.mayRetry(now) {
			continue
		}
		noted = slices.DeleteFunc(append(noted, now), func(at time.Time) bool { return now.Sub(at) > 30*time.Second })
		if len(noted) < 6 {
			return
		}
		noted = append(noted, now)
		l.failedAt = now
	}
	t.Error("the ban is still there after 40 s")
}

func TestBadFrames(t *testing.T) {
	for text, want := range map[string]error{
		"data 1 0\ncut off":                                io.EOF,
		"data 7 0\nno such streamEND\n":                    io.EOF,
		"exit 1 0\nEND\nexit 1 0\nEND\n":                   io.EOF,
		"You have mail\ndata 1 0\nEND\n":                   errGarbled,
		"other 1 0\nEND\n":                                 errGarbled,
		strings.Repeat("x", 2*maxFrame):                    errGarbled,
		strings.Repeat("data 1 0\nxEND\n", outputWindow+1): errGarbled,
	} {
		r := newRelay()
		r.boundary = "END"
		r.streams[1] = newStream(r, 1)
		if err := r.readFrames(bufio.NewReader(strings.NewReader(text))); !errors.Is(err, want) {
			t.Errorf("%.40q: got %v, want %v", text, err, want)
		}
	}
}

func TestLastWords(t *testing.T) {
	for output, want := range map[string]string{
		"": "ssh ended with exit code 255",
		"Warning: Permanently added 'a'\r\nConnection reset\r\n": "Connection reset",
		"Staff only\nann@a: Permission denied (publickey).\r\n":  "ann@a: Permission denied (publickey).",
	} {
		if got := lastWords(output, exitSSH); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}
