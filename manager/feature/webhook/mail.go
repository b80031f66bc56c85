package webhook

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/textproto"
	"net/url"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/feature/outbound"
)

const (
	mailTimeout    = 20 * time.Second
	maxServerBytes = 1 << 20 // net/smtp reads lines of any length
	permanentCode  = 500     // replies from here on are final
)

// Mail is plain text for a server at smtp(s)://[USER:PASSWORD@]HOST[:PORT]. Its addresses must have been checked.
type Mail struct {
	From          string
	To            []string
	Subject, Text string
	Root          string `json:",omitempty"` // in PEM, trusted instead of the system's
	Insecure      bool   `json:",omitempty"` // any certificate is taken
}

// mail makes one attempt, as post does.
func (s sender) mail(ctx context.Context, id string, m Message) (again bool, _ error) {
	u, err := url.Parse(m.URL)
	if err != nil {
		return false, errors.New("invalid URL")
	}
	ctx, cancel := context.WithTimeout(ctx, mailTimeout)
	defer cancel()
	port := cmp.Or(u.Port(), map[string]string{"smtp": "587", "smtps": "465"}[u.Scheme])
	conn, err := outbound.Dialer(s.store).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err == nil {
		context.AfterFunc(ctx, func() { conn.Close() })
		err = m.Mail.send(boundedConn{conn, io.LimitReader(conn, maxServerBytes)}, u, m.Mail.encode(id, m.Time))
	}
	if err == nil {
		return false, nil
	}
	if _, some := errors.AsType[partial](err); some { // whatever became of the connection since
		return false, fmt.Errorf("mail to %s: %w", u.Host, err)
	}
	reply, refused := errors.AsType[*textproto.Error](err)
	final := errdefs.IsPermissionDenied(err) || refused && reply.Code >= permanentCode
	return !final, fmt.Errorf("mail to %s: %w", u.Host, cmp.Or(ctx.Err(), err))
}

type boundedConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (c boundedConn) Read(p []byte) (int, error) { return c.from.Read(p) }

// encode gives each attempt the same Message-ID.
func (m *Mail) encode(id string, at time.Time) []byte {
	var b bytes.Buffer
	_, domain, _ := strings.Cut(m.From, "@")
	fmt.Fprintf(&b, "From: %s\r\nTo: %s\r\nSubject: %s\r\n", m.From, strings.Join(m.To, ",\r\n "), mime.BEncoding.Encode("utf-8", m.Subject))
	fmt.Fprintf(&b, "Date: %s\r\nMessage-ID: <%s@%s>\r\nAuto-Submitted: auto-generated\r\n", at.Format(time.RFC1123Z), id, domain)
	b.WriteString("MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
	w := quotedprintable.NewWriter(&b)
	_, _ = io.WriteString(w, m.Text) // to memory
	_ = w.Close()
	return b.Bytes()
}
