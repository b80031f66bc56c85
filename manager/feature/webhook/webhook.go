// Package webhook posts JSON to URLs of users, or sends mail. A message is stored in the transaction that it reports, so it survives the
// leader, and is delivered at least once unless its receiver stays away. One URL gets its messages in order.
package webhook

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/feature/outbound"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/runtime/backoff"
)

const (
	// outbox names a message RECEIVER/ID, where ids begin with the time.
	outbox store.Collection[Message] = "webhooks"

	// DeliveryHeader has the same value in each attempt at a message.
	DeliveryHeader = "X-Skein-Delivery"

	giveUpAfter = 10 * time.Minute // it also bounds the outbox
	maxPause    = time.Minute
	maxDropped  = 200 // in one transaction
)

// Message is one request.
type Message struct {
	URL  string
	Body json.RawMessage
	Mail *Mail `json:",omitempty"` // sent in place of Body
	Time time.Time
	// Object and Stack say what it is about, for the decision that reports a lost message.
	Object, Stack string
	// ByAdmin says that an administrator gave the URL.
	ByAdmin bool `json:",omitempty"`
}

// Enqueue is the change that has a message delivered.
func Enqueue(m Message) *api.Change {
	receiver := m.URL
	if m.Mail != nil { // a recipient who has to wait holds up no others
		receiver += strings.Join(m.Mail.To, ",")
	}
	return outbox.Put(fmt.Sprintf("%.8x/%019d-%.6x", sha256.Sum256([]byte(receiver)), m.Time.UnixNano(), sha256.Sum256(m.Body)), m)
}

// New returns the feature that delivers messages.
func New(env feature.Env) feature.Feature {
	return feature.Feature{Name: "webhooks", Lead: sender{store: env.Store, client: outbound.ProxyClient}.lead}
}

// Try makes one attempt at a message that is not stored. Its error is for administrators: it may quote an internal server.
func Try(ctx context.Context, s *store.Store, m Message) error {
	_, err := sender{store: s, client: outbound.ProxyClient, readInternal: true}.post(ctx, fmt.Sprint(m.Time.UnixNano()), m)
	return err
}

type sender struct {
	store        *store.Store
	client       func(*store.Store, outbound.Options) *http.Client
	readInternal bool
}

func (s sender) lead(ctx context.Context) error {
	return feature.Each(ctx, s.store, oldestOfEachReceiver, s.deliver)
}

func oldestOfEachReceiver(tx store.ReadTx) (names []string) {
	last := ""
	for _, name := range outbox.Names(tx, "") {
		if receiver, _, _ := strings.Cut(name, "/"); receiver != last {
			names, last = append(names, name), receiver
		}
	}
	return names
}

func (s sender) deliver(ctx context.Context, name string) error {
	var m Message
	if err := s.store.View(func(tx store.ReadTx) { m = outbox.Get(tx, name).Value }); err != nil {
		return err
	}
	receiver, id, _ := strings.Cut(name, "/")
	again, failure := s.post(ctx, id, m)
	pauses := backoff.Doubling{First: time.Second, Max: maxPause}
	for again && time.Since(m.Time) < giveUpAfter {
		busy, _ := errors.AsType[refusal](failure)
		pause := max(pauses.Next(), min(busy.wait, giveUpAfter-time.Since(m.Time)))
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
		again, failure = s.post(ctx, id, m)
	}
	left, some := errors.AsType[partial](failure)
	if some && len(left.lost) == 0 {
		failure = nil
	}
	_, err := s.store.Update(ctx, func(tx store.WriteTx) error {
		if len(left.later) > 0 {
			rest, mail := m, *m.Mail
			rest.Mail, mail.To = &mail, left.later
			tx.Add(Enqueue(rest))
		}
		over := []store.Document[Message]{{Name: name, Value: m}}
		if again { // a timeout for each of those behind it would let the queue grow faster than it is worked off
			over = append(over, expired(tx, receiver, name)...)
		}
		for _, d := range over {
			tx.Add(outbox.Delete(d.Name))
			if failure != nil {
				tx.Add(decision.Record(api.Decision{Time: time.Now(), Action: "drop-webhook", Object: d.Value.Object, Stack: d.Value.Stack, Reason: failure.Error()}))
			}
		}
		return ctx.Err()
	})
	return err
}

// expired returns the messages of a receiver behind a name whose time is up.
func expired(tx store.ReadTx, receiver, behind string) (list []store.Document[Message]) {
	for _, name := range outbox.Names(tx, receiver+"/") {
		d := outbox.Get(tx, name)
		if time.Since(d.Value.Time) < giveUpAfter || len(list) == maxDropped {
			break
		}
		if name > behind {
			list = append(list, d)
		}
	}
	return list
}

// post makes one attempt. Its error names only the host: the rest of a URL is often a token.
func (s sender) post(ctx context.Context, id string, m Message) (again bool, _ error) {
	if m.Mail != nil {
		return s.mail(ctx, id, m)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, m.URL, bytes.NewReader(m.Body))
	if err != nil {
		return false, errors.New("invalid URL")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(DeliveryHeader, id)
	o := outbound.Options{ReadInternal: s.readInternal}
	if host := req.URL.Hostname(); m.ByAdmin || serviceFormat(host) != "" {
		o.KnownHost = host
	}
	resp, err := s.client(s.store, o).Do(req)
	if failure, ok := errors.AsType[*url.Error](err); ok {
		err = failure.Err
	}
	if err != nil {
		return !errdefs.IsPermissionDenied(err), fmt.Errorf("post to %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()
	switch code := resp.StatusCode; {
	case code >= http.StatusMultipleChoices:
		return code >= http.StatusInternalServerError || code == http.StatusTooManyRequests, readRefusal(req.URL, resp)
	case resp.Request.Method != http.MethodPost:
		return false, fmt.Errorf("%s redirected the request in a way that drops its body: use the final URL", req.URL.Host)
	}
	return false, nil
}
