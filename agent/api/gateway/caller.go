package gateway

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"skein/manager/api/account"
)

// maxHeldAnswer bounds an answer to a handler, which may come from another node.
const maxHeldAnswer = 256 << 20

// caller sends a handler's requests in by the way that its own came, with the same connection and token. So they are authenticated,
// checked, filtered and audited as if the client had sent them.
type caller struct {
	entrance http.Handler
	ctx      context.Context // has the connection
	token    []string
}

func (c *call) caller() caller {
	return caller{c.entrance, c.r.Context(), c.r.Header.Values(account.TokenHeader)}
}

func (c caller) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	in := r.Clone(ctx)
	in.Header[account.TokenHeader] = c.token
	in.ProtoMajor, in.Body = 1, cmp.Or(r.Body, io.ReadCloser(http.NoBody))
	defer in.Body.Close()
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = fmt.Errorf("the answer to %s %s was cut short", r.Method, r.URL.Path)
		default:
			panic(p)
		}
	}()
	w := &heldAnswer{header: http.Header{}}
	c.entrance.ServeHTTP(w, in)
	if err := cmp.Or(w.err, r.Context().Err(), c.ctx.Err()); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: cmp.Or(w.status, http.StatusOK), Header: w.header, Body: io.NopCloser(&w.body), Request: r}, nil
}

type heldAnswer struct {
	header http.Header
	status int
	body   bytes.Buffer
	err    error
}

func (w *heldAnswer) Header() http.Header    { return w.header }
func (w *heldAnswer) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }
func (w *heldAnswer) Flush()                 {}

func (w *heldAnswer) Write(p []byte) (int, error) {
	if w.body.Len()+len(p) > maxHeldAnswer {
		w.err = fmt.Errorf("an answer has more than %d bytes", maxHeldAnswer)
		return 0, w.err
	}
	return w.body.Write(p)
}
