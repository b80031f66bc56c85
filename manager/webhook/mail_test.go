package webhook

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"strings"
	"testing"
	"time"

	"skein/manager/outbound"
	"skein/manager/store/storetest"
)

// mailServer takes one connection, and then sends what it heard. With a certificate it offers STARTTLS.
func mailServer(t *testing.T, certificate *tls.Config, toRecipient string) (addr string, heard <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	replies := map[string]string{"EHLO": "250 hello", "STARTTLS": "220 go", "AUTH": "235 ok", "MAIL": "250 ok", "RCPT": toRecipient, "DATA": "354 go", ".": "250 ok", "QUIT": "221 bye"}
	if certificate != nil {
		replies["EHLO"] = "250-hello\r\n250 STARTTLS"
	}
	done := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		text, all := textproto.NewConn(conn), ""
		_ = text.PrintfLine("220 ready")
		for line, err := text.ReadLine(); err == nil; line, err = text.ReadLine() {
			all += line + "\n"
			if verb, _, _ := strings.Cut(line, " "); replies[verb] != "" {
				_ = text.PrintfLine("%s", replies[verb])
			}
			if line == "STARTTLS" {
				text = textproto.NewConn(tls.Server(conn, certificate))
			}
		}
		done <- all
	}()
	return l.Addr().String(), done
}

var letter = &Mail{From: "a@x.test", To: []string{"b@x.test"}, Subject: "one\r\nBcc: two", Text: ".\nfull"}

func TestMailIsRepeatedOnlyIfThatCanHelp(t *testing.T) {
	for _, c := range []struct{ allow, reply, want string }{
		{"127.0.0.1", "250 ok", "false <nil>"}, {"127.0.0.1", "451 later", "true mail to"}, {"127.0.0.1", "550 unknown", "false mail to"}, {"", "250 ok", "false mail to"},
	} {
		addr, _ := mailServer(t, nil, c.reply)
		s := sender{store: storetest.NewCluster(t, map[string]string{outbound.LabelAllow: c.allow})}
		if got := fmt.Sprint(s.post(t.Context(), "id", Message{URL: "smtp://me:secret@" + addr, Mail: letter})); !strings.HasPrefix(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestPasswordNeedsTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	defer web.Close()
	trust := &tls.Config{RootCAs: web.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs, ServerName: "example.com"}
	for _, certificate := range []*tls.Config{nil, web.TLS} {
		addr, heard := mailServer(t, certificate, "250 ok")
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		err = letter.send(conn, &url.URL{Scheme: "smtp", Host: trust.ServerName, User: url.UserPassword("me", "secret")}, trust, letter.encode("id", time.Now()))
		conn.Close()
		got, want := <-heard, certificate != nil
		if (err == nil) != want || strings.Contains(got, "AUTH") != want || strings.Contains(got, "\n..\nfull\n.\n") != want || strings.Contains(got, "Bcc") {
			t.Errorf("TLS %v: %v\n%s", want, err, got)
		}
	}
}
