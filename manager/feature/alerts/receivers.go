package alerts

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/mail"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"skein/manager/api/alert"
	"skein/manager/feature"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	receivers store.Collection[alert.Receiver] = "alert-receivers"

	maxReceivers     = 10
	maxReceiverBytes = 32 << 10
	maxName          = 63
	minHeartbeat     = 2 * tick
)

func (s server) listReceivers(context.Context, feature.Request) ([]alert.Receiver, error) {
	list := []alert.Receiver{}
	err := s.Store.View(func(tx store.ReadTx) {
		for _, d := range receivers.List(tx, "") {
			if u, err := url.Parse(d.Value.URL); err == nil {
				format, _ := webhook.ChosenFormat(d.Value.URL)
				d.Value.URL = strings.TrimSuffix(u.Scheme+"://"+u.Host+"#format="+format, "#format=")
				list = append(list, d.Value)
			}
		}
	})
	return list, err
}

func (s server) setReceiver(ctx context.Context, req feature.Request, r alert.Receiver) (struct{}, error) {
	if len(req.Body) > maxReceiverBytes {
		return struct{}{}, errkind.Invalid("a receiver has at most %d bytes", maxReceiverBytes)
	}
	r.Name = req.Ref
	if err := check(r); err != nil {
		return struct{}{}, err
	}
	if _, err := webhook.ChosenFormat(r.URL); err != nil {
		return struct{}{}, err
	}
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		if names := receivers.Names(tx, ""); len(names) >= maxReceivers && !slices.Contains(names, r.Name) {
			return errkind.Conflict("the cluster has %d receivers, which is the limit: remove one", len(names))
		}
		tx.Add(receivers.Put(r.Name, r))
		return nil
	})
	return struct{}{}, err
}

// check does not quote the URL, which holds a token or a password.
func check(r alert.Receiver) error {
	if len(r.Name) > maxName || strings.Trim(r.Name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return errkind.Invalid("receiver %.100q: want a name of up to %d lower-case letters, digits, - and _", r.Name, maxName)
	}
	for _, kind := range r.Kinds {
		if err := checkKind(kind); err != nil {
			return err
		}
	}
	for _, stack := range r.Stacks {
		if stack == "" || strings.Trim(strings.ToLower(stack), "abcdefghijklmnopqrstuvwxyz0123456789-_.*") != "" {
			return errkind.Invalid("--stack %.100q: want the name of a stack, in which * stands for any characters", stack)
		}
	}
	u, err := url.Parse(r.URL)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"http", "https", "smtp", "smtps"}, u.Scheme) {
		return errkind.Invalid("invalid URL: want https://HOST/PATH or smtp://USER:PASSWORD@HOST:PORT, with special characters percent-encoded")
	}
	switch isMail := strings.HasPrefix(u.Scheme, "smtp"); {
	case r.Heartbeat != 0 && (isMail || len(r.Kinds)+len(r.Stacks) > 0 || r.Heartbeat < minHeartbeat):
		return errkind.Invalid("--heartbeat: want %v or more, the URL of a webhook, and no --kind or --stack", minHeartbeat)
	case isMail != (r.From != "") || isMail != (len(r.To) > 0):
		return errkind.Invalid("a mail server needs --from and --to, and a webhook takes neither")
	case !isMail && (r.Root != "" || r.Insecure), r.Root != "" && r.Insecure:
		return errkind.Invalid("a mail server takes one of --ca-root and --insecure, and a webhook takes neither")
	case r.Root != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(r.Root)):
		return errkind.Invalid("--ca-root: want a certificate in PEM")
	case !isMail:
		return nil
	case len(u.Path) > 1 || u.RawQuery+u.Fragment != "":
		return errkind.Invalid("the URL of a mail server ends with its port: percent-encode /, ? and # in the password")
	}
	for _, address := range append([]string{r.From}, r.To...) {
		if a, err := mail.ParseAddress(address); err != nil || a.Address != address {
			return errkind.Invalid("mail address %.100q: want NAME@DOMAIN", address)
		}
	}
	return nil
}

func checkKind(kind string) error {
	if !slices.Contains(alert.Kinds(), kind) {
		return errkind.Invalid("kind %.100q: want one of %s", kind, strings.Join(alert.Kinds(), ", "))
	}
	return nil
}

func findReceiver(tx store.ReadTx, name string) (alert.Receiver, error) {
	d := receivers.Get(tx, name)
	if d.Version == 0 {
		return d.Value, errkind.NotFound("receiver %.100q not found: see \"skein alert receiver ls\"", name)
	}
	return d.Value, nil
}

func (s server) removeReceiver(ctx context.Context, req feature.Request) (struct{}, error) {
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		_, err := findReceiver(tx, req.Ref)
		tx.Add(receivers.Delete(req.Ref))
		return err
	})
	return struct{}{}, err
}

func (s server) testReceiver(ctx context.Context, req feature.Request) (_ struct{}, err error) {
	a := alert.Alert{Kind: "test", ObjectType: "cluster", Object: "cluster"}
	a.ID, a.State, a.FiredAt, a.Message = "test", alert.Firing, time.Now().UTC(), "a test of receiver "+req.Ref
	var m webhook.Message
	undecodable := s.Store.View(func(tx store.ReadTx) {
		var r alert.Receiver
		r, err = findReceiver(tx, req.Ref)
		m = message(tx, r, []alert.Alert{a}, a.FiredAt)
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return struct{}{}, err
	}
	if err := s.post(ctx, s.Store, m); err != nil {
		return struct{}{}, errkind.Invalid("receiver %s: %s", req.Ref, plain(err.Error()))
	}
	return struct{}{}, nil
}

// notify queues one message for each receiver that wants any of the alerts.
func notify(tx store.WriteTx, changed []alert.Alert, now time.Time) {
	for i, name := range receivers.Names(tx, "") {
		var d store.Document[alert.Receiver]
		if err := store.Try(func() { d = receivers.Get(tx, name) }); err != nil {
			slog.Error("a receiver is not told of alerts", "err", err)
			continue
		}
		unwanted := func(a alert.Alert) bool { return !wants(d.Value, a) }
		if list := slices.DeleteFunc(slices.Clone(changed), unwanted); len(list) > 0 && d.Value.Heartbeat == 0 {
			tx.Add(webhook.Enqueue(message(tx, d.Value, list, now.Add(time.Duration(i))))) // the time tells mails through one server apart
		}
	}
}

// wants reports whether a receiver is to be told of an alert.
func wants(r alert.Receiver, a alert.Alert) bool {
	wantsKind := func(kind string) bool { return len(r.Kinds) == 0 || slices.Contains(r.Kinds, kind) }
	wantsStack := len(r.Stacks) == 0 || a.Stack != "" && slices.ContainsFunc(r.Stacks, func(pattern string) bool {
		matches, _ := path.Match(pattern, a.Stack) // checked when it was set
		return matches
	})
	knowsCause := a.PartOf.ID != "" && wantsKind(a.PartOf.Kind)
	return wantsKind(a.Kind) && wantsStack && !knowsCause
}

func message(tx store.ReadTx, r alert.Receiver, list []alert.Alert, now time.Time) webhook.Message {
	title := func(a alert.Alert) string { return fmt.Sprintf("[%s] %s %.100s", a.State, a.Kind, a.Object) }
	var lines []string
	for _, a := range list {
		lines = append(lines, title(a)+": "+a.Message)
	}
	m, text, cluster := webhook.Message{URL: r.URL, Time: now, Object: "receiver " + r.Name, ByAdmin: true}, strings.Join(lines, "\n"), tx.Cluster().GetId()
	if len(r.To) == 0 {
		escaped := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text) // links and mentions in chat services
		whole, _ := json.Marshal(alert.Notification{Text: escaped, Cluster: cluster, Alerts: list})
		m.Body = webhook.Body(r.URL, text, whole)
		return m
	}
	m.Mail = &webhook.Mail{From: r.From, To: r.To, Subject: title(list[0]), Text: text + "\n\nSkein cluster " + cluster + "\n", Root: r.Root, Insecure: r.Insecure}
	if len(list) > 1 {
		m.Mail.Subject += fmt.Sprintf(" and %d more", len(list)-1)
	}
	return m
}
