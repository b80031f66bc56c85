package proxy

import (
	"slices"
	"testing"
	"time"

	"skein/manager/api/route"
)

func TestHandshakesWithoutCertificateAreReported(t *testing.T) {
	tests := []struct {
		name            string
		route           string
		certificateLife time.Duration
		want            []string
	}{
		{name: "no certificate", route: "www.shop.test", want: []string{"www.shop.test"}},
		{name: "a route with a path", route: "www.shop.test/api", want: []string{"www.shop.test"}},
		{name: "an expired certificate", route: "www.shop.test", certificateLife: -time.Minute, want: []string{"www.shop.test"}},
		{name: "a valid certificate", route: "www.shop.test", certificateLife: time.Hour},
		{name: "no route", route: "other.test"},
		{name: "a wildcard, whose challenge needs no address", route: "*.shop.test"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", test.route, nil)
			if test.certificateLife != 0 {
				r.certificate(route.CertificateCollection, "ordered", "www.shop.test", test.certificateLife)
			}

			r.shown("www.shop.test")
			r.shown("WWW.shop.test")

			if got := r.takeReport().Visited; !slices.Equal(got, test.want) {
				t.Errorf("the report has %q, want %q", got, test.want)
			}
			if got := r.takeReport().Visited; len(got) > 0 {
				t.Errorf("the next report repeats %q", got)
			}
		})
	}
}
