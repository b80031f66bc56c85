package webhook

import (
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store/storetest"
)

// mailServer sends what it heard on each connection. With a certificate it offers STARTTLS. Replies are looked up by line, then by verb;
// those that are given go first, and each "|" in them begins the reply for the next time.
func mailServer(t *testing.T, certificate *tls.Config, given map[string]string) (addr string, heard <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	replies := map[string]string{"EHLO": "250 hello", "STARTTLS": "220 go", "AUTH": "235 ok", "MAIL": "250 ok", "RCPT": "250 ok", "DATA": "354 go", ".": "250 ok", "*": "501 over", "QUIT": "221 bye"}
	if certificate != nil {
		replies["EHLO"] = "250-hello\r\n250 STARTTLS"
	}
	maps.Copy(replies, given)
	done := make(chan string, 10)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			text, all := textproto.NewConn(conn), ""
			_ = text.PrintfLine("220 ready")
			for line, err := text.ReadLine(); err == nil; line, err = text.ReadLine() {
				all += line + "\n"
				verb, _, _ := strings.Cut(line, " ")
				reply, next, once := strings.Cut(cmp.Or(replies[line], replies[verb]), "|")
				if once {
					replies[line] = next
				}
				if reply != "" {
					_ = text.PrintfLine("%s", reply)
				}
				if line == "STARTTLS" {
					text = textproto.NewConn(tls.Server(conn, certificate))
				}
			}
			conn.Close()
			done <- all
		}
	}()
	return l.Addr().String(), done
}

// sendAs sends to the server at addr, whatever name the URL has for it.
func sendAs(t *testing.T, addr, server string, m *Mail) error {
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return m.send(conn, u, m.encode("id", time.Now()))
}

var letter = &Mail{From: "a@x.test", To: []string{"b@x.test"}, Subject: "one\r\nBcc: two", Text: ".\nfull"}

func TestMailIsRepeatedOnlyIfThatCanHelp(t *testing.T) {
	for _, c := range []struct{ allow, reply, want string }{
		{"127.0.0.1", "250 ok", "false <nil>"}, {"127.0.0.1", "451 later", "true mail to"}, {"127.0.0.1", "550 unknown", "false mail to"}, {"", "250 ok", "false mail to"},
	} {
		addr, _ := mailServer(t, nil, map[string]string{"RCPT": c.reply})
		s := sender{store: storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: c.allow})}
		if got := fmt.Sprint(s.post(t.Context(), "id", Message{URL: "smtp://me:secret@" + addr, Mail: letter})); !strings.HasPrefix(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestPasswordNeedsACheckedCertificate(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	defer web.Close()
	root := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}))
	for _, c := range []struct {
		url, root     string
		tls, insecure bool
		want          string // of the error
	}{
		{url: "smtp://example.com"},
		{url: "smtp://example.com", tls: true},
		{url: "smtp://example.com", root: root, want: "no STARTTLS"},
		{url: "smtp://other.test", tls: true, root: root, want: "not other.test"},
		{url: "smtp://me:secret@localhost"},
		{url: "smtp://me:secret@example.com", want: "gets no password"},
		{url: "smtp://me:secret@example.com", insecure: true, want: "gets no password"},
		{url: "smtp://me:secret@example.com", tls: true, want: "--ca-root"},
		{url: "smtp://me:secret@example.com", tls: true, root: root},
		{url: "smtp://me:secret@other.test", tls: true, insecure: true},
	} {
		addr, heard := mailServer(t, map[bool]*tls.Config{true: web.TLS}[c.tls], nil)
		m := *letter
		m.Root, m.Insecure = c.root, c.insecure
		err := sendAs(t, addr, c.url, &m)
		got, sent := <-heard, c.want == ""
		if (err == nil) != sent || !strings.Contains(fmt.Sprint(err), c.want) || strings.Contains(got, "AUTH") != (sent && strings.Contains(c.url, "@")) ||
			strings.Contains(got, "STARTTLS") != c.tls || strings.Contains(got, "\n..\nfull\n.\n") != sent || strings.Contains(got, "Bcc") {
			t.Errorf("%s, TLS %v, root %v, insecure %v: %v, want %q\n%s", c.url, c.tls, c.root != "", c.insecure, err, c.want, got)
		}
	}
}

func TestLoginIsOneThatTheServerOffers(t *testing.T) {
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for offered, want := range map[string]string{
		"LOGIN XOAUTH2": "AUTH LOGIN\n" + encode("me") + "\n" + encode("secret") + "\nMAIL",
		"LOGIN PLAIN":   "AUTH PLAIN " + encode("\x00me\x00secret") + "\nMAIL",
	} {
		addr, heard := mailServer(t, nil, map[string]string{"EHLO": "250-hello\r\n250 AUTH " + offered, "AUTH LOGIN": "334 " + encode("Who"), encode("me"): "334 ", encode("secret"): "235 ok"})
		err := sendAs(t, addr, "smtp://me:secret@localhost", letter)
		if got := <-heard; err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %v\n%s", offered, err, got)
		}
	}
}

func TestDeferredRecipientAloneIsTriedAgain(t *testing.T) {
	addr, heard := mailServer(t, nil, map[string]string{"RCPT TO:<grey@x.test>": "450 later|250 ok"})
	s, m := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: "127.0.0.1"}), *letter
	m.To = []string{"grey@x.test", "b@x.test"}
	storetest.Commit(t, s, Enqueue(Message{URL: "smtp://" + addr, Mail: &m, Time: time.Now()}))
	if lost := drain(t, s, New(feature.Env{Store: s}).Lead, patience); lost != "[]" {
		t.Fatalf("decisions: %s", lost)
	}
	if first, second := <-heard, <-heard; !strings.Contains(first, "<b@x.test>\nDATA") || !strings.Contains(second, "<a@x.test>\nRCPT TO:<grey@x.test>\nDATA") {
		t.Errorf("heard:\n%s\nand then:\n%s", first, second)
	}
}
