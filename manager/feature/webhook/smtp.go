package webhook

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"skein/runtime/errkind"
)

// partial is the outcome of a mail that only some of its recipients got.
type partial struct {
	later   []string // recipients whom the server may take at another time
	lost    []string // its answers about the others
	answers []string // about both
}

func (p partial) Error() string {
	return "the others got it, but not " + strings.Join(p.answers, "; ")
}

// send holds the dialogue with a server.
func (m *Mail) send(conn net.Conn, server *url.URL, content []byte) error {
	c, err := m.connect(conn, server)
	if _, unknown := errors.AsType[*tls.CertificateVerificationError](err); unknown {
		return fmt.Errorf("%w: set the receiver with the name in the certificate and with --ca-root FILE, or with --insecure", err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = c.Quit() }() // the server has given its verdict
	if err := logIn(c, server); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	if err := c.Mail(m.From); err != nil {
		return err
	}
	left, err := m.nameRecipients(c)
	if err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	if err = cmp.Or(err, w.Close()); err != nil || len(left.answers) == 0 {
		return err
	}
	return left
}

// connect greets the server and starts TLS if it can.
func (m *Mail) connect(conn net.Conn, server *url.URL) (*smtp.Client, error) {
	// Mail that would also go without TLS loses nothing by an unchecked certificate, and most relays have made their own.
	optional := server.Scheme == "smtp" && server.User == nil && m.Root == ""
	trust := &tls.Config{ServerName: server.Hostname(), InsecureSkipVerify: optional || m.Insecure}
	if m.Root != "" {
		trust.RootCAs = x509.NewCertPool()
		trust.RootCAs.AppendCertsFromPEM([]byte(m.Root))
	}
	if server.Scheme == "smtps" {
		conn = tls.Client(conn, trust)
	}
	c, err := smtp.NewClient(conn, server.Hostname())
	if err != nil {
		return nil, err
	}
	if err := c.Hello(greeting(m.From, conn.LocalAddr())); err != nil || server.Scheme == "smtps" {
		return c, err
	}
	if offered, _ := c.Extension("STARTTLS"); offered {
		return c, c.StartTLS(trust)
	}
	if m.Root != "" {
		return nil, errkind.Denied("the server offers no STARTTLS, which --ca-root demands")
	}
	return c, nil
}

// greeting is a full name or an address, since many servers refuse all else. The sender's domain is the same whichever manager leads.
func greeting(from string, local net.Addr) string {
	domain := from[strings.LastIndex(from, "@")+1:]
	if strings.Contains(domain, ".") && !strings.ContainsFunc(domain, func(r rune) bool { return r > unicode.MaxASCII }) {
		return domain
	}
	own, _ := netip.ParseAddrPort(local.String())
	if own.Addr().Is6() {
		return "[IPv6:" + own.Addr().WithZone("").String() + "]"
	}
	return "[" + own.Addr().String() + "]"
}

func logIn(c *smtp.Client, server *url.URL) error {
	if server.User == nil {
		return nil
	}
	if _, encrypted := c.TLSConnectionState(); !encrypted && !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, server.Hostname()) {
		return errkind.Denied("the server offers no STARTTLS, so it gets no password: use smtps://, or a URL without a user")
	}
	password, _ := server.User.Password()
	_, list := c.Extension("AUTH")
	offered := strings.Fields(strings.ToUpper(list))
	if slices.Contains(offered, "LOGIN") && !slices.Contains(offered, "PLAIN") {
		return c.Auth(&loginAuth{[]string{server.User.Username(), password}})
	}
	err := c.Auth(smtp.PlainAuth("", server.User.Username(), password, server.Hostname()))
	if err != nil && !slices.Contains(offered, "PLAIN") {
		return fmt.Errorf("%w: the server offers AUTH %.100q, want PLAIN or LOGIN", err, list)
	}
	return err
}

// loginAuth is AUTH LOGIN. Servers word its two questions differently, but ask in one order.
type loginAuth struct{ answers []string }

// Start implements smtp.Auth.
func (*loginAuth) Start(*smtp.ServerInfo) (string, []byte, error) { return "LOGIN", nil, nil }

// Next implements smtp.Auth.
func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(a.answers) == 0 {
		return nil, errors.New("the server asks for more than a user name and a password")
	}
	answer := a.answers[0]
	a.answers = a.answers[1:]
	return []byte(answer), nil
}

// nameRecipients returns those whom the server does not take, and an error if it takes nobody.
func (m *Mail) nameRecipients(c *smtp.Client) (left partial, _ error) {
	for _, to := range m.To {
		err := c.Rcpt(to)
		if err == nil {
			continue
		}
		reply, answered := errors.AsType[*textproto.Error](err)
		if !answered {
			return left, err
		}
		answer := fmt.Sprintf("recipient %s: %v", to, reply)
		left.answers = append(left.answers, answer)
		if reply.Code < permanentCode {
			left.later = append(left.later, to)
		} else {
			left.lost = append(left.lost, answer)
		}
	}
	switch all := strings.Join(left.answers, "; "); {
	case len(left.lost) == len(m.To):
		return left, errkind.Denied("%s", all)
	case len(left.answers) == len(m.To):
		return left, errors.New(all)
	}
	return left, nil
}
