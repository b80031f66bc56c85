package certificates

import (
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api/certificate"
	"skein/manager/store"
	"skein/runtime/instant"
)

func day(n int) time.Time { return time.Date(2030, 1, 1+n, 0, 0, 0, 0, time.UTC) }

func TestNext(t *testing.T) {
	lasts := func(days int) certificate.Details { return certificate.Details{NotAfter: day(days)} }
	failing := func(count int, retry time.Time) *host {
		return &host{record: record{Failure: failure{Count: count, RetryAt: retry, AccountVersion: 7}}}
	}
	for name, c := range map[string]struct {
		change func(*host, *account)
		want   action
		day    int
	}{
		"valid":                 {func(h *host, a *account) {}, obtain, 60},
		"window first":          {func(h *host, a *account) { h.Issued.CheckAt = day(1) }, checkWindow, 1},
		"off":                   {func(h *host, a *account) { a.Enabled = false }, nothing, 0},
		"off in an order":       {func(h *host, a *account) { a.Enabled, h.Order = false, &order{} }, abandon, 0},
		"other account":         {func(h *host, a *account) { a.Account, h.Order = "new", &order{} }, abandon, 0},
		"other directory":       {func(h *host, a *account) { a.Directory = "new" }, obtain, 0},
		"no route":              {func(h *host, a *account) { h.service = nil }, discard, 90},
		"failed":                {func(h *host, a *account) { h.Failure = failure{Count: 1, RetryAt: day(62), AccountVersion: 7} }, obtain, 62},
		"shared, no route":      {func(h *host, a *account) { h.service, h.Shared = nil, true }, obtain, 60},
		"shared, own":           {func(h *host, a *account) { h.Shared, h.Issued, h.own.Value = true, issued{}, lasts(200) }, obtain, 186},
		"wildcard":              {func(h *host, a *account) { h.wildcard = new(*h) }, discard, 0},
		"wildcard, off":         {func(h *host, a *account) { h.wildcard, a.Enabled = new(*h), false }, nothing, 0},
		"wildcard at its end":   {func(h *host, a *account) { h.wildcard = &host{record: record{Issued: issued{Details: lasts(1)}}} }, obtain, 60},
		"wildcard to come":      {func(h *host, a *account) { h.wildcard = &host{} }, obtain, 60},
		"new, wildcard to come": {func(h *host, a *account) { h.Issued, h.wildcard = issued{}, failing(2, day(0)) }, nothing, 0},
		"new, wildcard fails":   {func(h *host, a *account) { h.Issued, h.wildcard = issued{}, failing(3, day(0)) }, obtain, 0},
		"new, wildcard refused": {func(h *host, a *account) { h.Issued, h.wildcard = issued{}, failing(1, day(1)) }, obtain, 0},
		"domain fails": {func(h *host, a *account) {
			h.Domain, h.Failure = true, failure{Count: 5, RetryAt: day(62), AccountVersion: 7}
		}, obtain, 62},
		"new domain fails": {func(h *host, a *account) {
			h.record = record{Domain: true, Failure: failure{Count: 5, RetryAt: day(1), AccountVersion: 7}}
		}, discard, 1},
		"failed, new settings": {func(h *host, a *account) {
			h.Failure, h.Issued.CheckAt = failure{Count: 1, RetryAt: day(62), AccountVersion: 6}, day(1)
		}, checkWindow, 1},
	} {
		h := host{service: &store.Service{}, version: 1}
		h.Issued = issued{Details: certificate.Details{NotAfter: day(90)}, RenewAt: day(60), CheckAt: day(61)}
		a := store.Document[account]{Version: 7}
		a.Value.Enabled = true
		c.change(&h, &a.Value)
		if got, at := h.next(a, day(0)); got != c.want || !instant.Latest(at, day(0)).Equal(day(c.day)) {
			t.Errorf("%s: action %d at %s, want %d on day %d", name, got, at, c.want, c.day)
		}
	}
}

func TestSchedule(t *testing.T) {
	for name, c := range map[string]struct{ start, end, from, to time.Time }{
		"no window": {from: day(57), to: day(60)},
		"window":    {day(30), day(32), day(30), day(32)},
		"reversed":  {day(32), day(30), day(57), day(60)},
		"too late":  {day(89), day(99), day(75), day(75)},
		"past":      {day(-2), day(-1), day(0).Add(time.Hour), day(0).Add(time.Hour)},
	} {
		i := issued{Details: certificate.Details{NotAfter: day(90)}, At: day(0)}
		var info acme.RenewalInfo
		info.SuggestedWindow.Start, info.SuggestedWindow.End = c.start, c.end
		i.schedule(info, day(0))
		first := i.RenewAt
		i.schedule(acme.RenewalInfo{}, day(1)) // the CA does not answer
		i.schedule(info, day(2))
		if first.Before(c.from) || first.After(c.to) || !i.RenewAt.Equal(first) || !i.CheckAt.After(day(2)) {
			t.Errorf("%s: first %s, then %+v", name, first, i)
		}
	}
}

func TestBackOff(t *testing.T) {
	var sixth time.Duration
	for n := 1; n <= 5; n++ {
		sixth += backOff(n, 0)
	}
	if late := backOff(1000, 2*time.Hour); sixth < time.Hour || late > time.Hour {
		t.Errorf("the sixth attempt comes after %s; the pause is %s two hours before the end", sixth, late)
	}
}
