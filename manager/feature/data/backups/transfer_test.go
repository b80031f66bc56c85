package backups

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination/s3test"
)

func TestTransfer(t *testing.T) {
	for name, c := range map[string]struct {
		limit int64
		pause time.Duration // after the content was read into a buffer
		took  time.Duration
		want  error
	}{
		"without a limit":                     {},
		"the limit holds across requests":     {limit: 1000, took: 10 * time.Second},
		"a slow upload that moves goes on":    {limit: 1, took: 10_000 * time.Second},
		"an upload that does not move stalls": {pause: stallLimit + time.Second, took: stallLimit + time.Second, want: errStalled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				start := time.Now()
				transfer := startTransfer(ctx, cancel, stallLimit, c.limit)
				defer transfer.stop()
				buffer, _ := io.ReadAll(transfer.watched(strings.NewReader(strings.Repeat("x", 5000))))
				time.Sleep(c.pause)
				for range 2 {
					_, _ = io.Copy(io.Discard, transfer.paced(strings.NewReader(string(buffer))))
				}
				if took := time.Since(start).Round(time.Second); took != c.took || !errors.Is(context.Cause(ctx), c.want) {
					t.Errorf("took %v: %v; want %v: %v", took, context.Cause(ctx), c.took, c.want)
				}
			})
		})
	}
}

func bucketTarget(s *s3test.Server) backup.Target {
	account := backup.Account{Endpoint: s.URL, AccessKey: s3test.KeyID, SecretKey: s3test.Secret}
	return backup.Target{URL: "s3://" + s3test.Name + "/shop/", Account: account}
}

// TestLimitPacesTheRequest ends an upload when its first byte arrives. Without a limit on the request, the socket has taken megabytes by then.
func TestLimitPacesTheRequest(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	server := s3test.Start(t)
	arrived := make(chan int64, 1)
	server.Fail = func(r *http.Request) string {
		if r.Method != http.MethodPut {
			return ""
		}
		n, _ := io.CopyN(io.Discard, r.Body, 1)
		cancel(nil)
		rest, _ := io.Copy(io.Discard, r.Body)
		arrived <- n + rest
		return "cut"
	}
	slow := &target{Target: bucketTarget(server)}
	slow.Limit = 16 << 10
	content := strings.NewReader(strings.Repeat("x", 8<<20))
	_, _, _ = New(Config{}).open(slow).send(ctx, cancel, "file", content)
	if n := <-arrived; n > 256<<10 {
		t.Errorf("%d bytes have arrived at once", n)
	}
}
