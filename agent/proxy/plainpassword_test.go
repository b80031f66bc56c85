package proxy

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

func TestNoPasswordOverPlainHTTPWhileACertificateIsAwaited(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	const login = "Basic YW5uOnNlc2FtZQ==" // ann:sesame

	for _, test := range []struct {
		name, client, options string
		header                http.Header
		isACMEOff             bool
		want                  int
	}{
		{name: "a public client", want: http.StatusForbidden},
		{name: "with the right password", header: http.Header{"Authorization": {login}}, want: http.StatusForbidden},
		{name: "a private client", client: "10.0.0.7", want: http.StatusUnauthorized},
		{name: "loopback", client: "127.0.0.1", want: http.StatusUnauthorized},
		{name: "ACME is off", isACMEOff: true, want: http.StatusUnauthorized},
		{name: "https is off", options: " https=off", want: http.StatusUnauthorized},
		{name: "a test request", header: http.Header{"User-Agent": {checkup.ProbeAgent}}, want: http.StatusUnauthorized},
		{name: "a trusted proxy reports HTTPS", options: " trusted-proxies=203.0.113.5", header: http.Header{"X-Forwarded-Proto": {"https"}}, want: http.StatusUnauthorized},
		{name: "a stranger reports HTTPS", header: http.Header{"X-Forwarded-Proto": {"https"}}, want: http.StatusForbidden},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test password=ann:"+string(hash)+test.options, nil)

			var record route.Service
			r.must(json.Unmarshal(r.mesh.Services.Get("web").RoutesJson, &record))
			record.OrdersCertificates = !test.isACMEOff
			encoded, _ := json.Marshal(record)
			r.mesh.Services = r.mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", Name: "web", RoutesJson: encoded})
			r.apply()
			r.await("the port for HTTPS", r.ports.https.Load)

			request := httptest.NewRequest(http.MethodGet, "http://shop.test/", nil)
			request.RemoteAddr = cmp.Or(test.client, "203.0.113.5") + ":40000"
			request.Header = test.header
			response := httptest.NewRecorder()
			r.ServeHTTP(response, request)

			if response.Code != test.want {
				t.Errorf("got %d %s, want %d", response.Code, response.Body, test.want)
			}
		})
	}
}
