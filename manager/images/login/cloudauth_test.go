package login

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"
)

// to sends every request to a server on loopback, whatever host it is for: nothing here asks a cloud.
type to struct{ server *httptest.Server }

func (t to) RoundTrip(r *http.Request) (*http.Response, error) {
	u, err := url.Parse(t.server.URL)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set("X-For", r.URL.Scheme+"://"+r.URL.Host)
	r.URL.Scheme, r.URL.Host = u.Scheme, u.Host
	return t.server.Client().Transport.RoundTrip(r)
}

// nowhere is the way to what may not be asked.
type nowhere struct{ t *testing.T }

func (n nowhere) RoundTrip(r *http.Request) (*http.Response, error) {
	n.t.Errorf("%s was asked", r.URL)
	return nil, errors.New("not allowed")
}

const (
	ecrHost, googleHost, azureHost = "123456789012.dkr.ecr.eu-west-1.amazonaws.com", "europe-docker.pkg.dev", "shop.azurecr.io"
	awsID, awsSecret               = "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" // of AWS's documentation
	principal                      = "11111111-2222-3333-4444-555555555555@shop.example"
)

func keyFile(t *testing.T) string {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(map[string]string{"client_email": "puller@shop.example", "private_key_id": "k1", "private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
		"token_uri": "https://elsewhere.example/token"})
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// clouds answers as the three do. Whoever is refused elsewhere fails the test.
func clouds(t *testing.T) *httptest.Server {
	mux := http.NewServeMux()
	on := func(host, pattern string, answer func(r *http.Request) (good bool, body string)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if from := r.Header.Get("X-For"); from != host {
				t.Errorf("%s is asked at %s, want %s", pattern, from, host)
			}
			good, body := answer(r)
			if !good {
				w.WriteHeader(http.StatusForbidden)
				body = `{"message": "no"}`
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, body)
		})
	}
	on("https://api.ecr.eu-west-1.amazonaws.com", "POST /{$}", func(r *http.Request) (bool, string) {
		good := strings.Contains(r.Header.Get("Authorization"), "Credential="+awsID+"/") || r.Header.Get("X-Amz-Security-Token") == "session"
		return good && strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".GetAuthorizationToken"),
			`{"authorizationData": [{"authorizationToken": "` + base64.StdEncoding.EncodeToString([]byte("AWS:twelve:hours")) + `", "expiresAt": 1.5E9}]}`
	})
	on("https://oauth2.googleapis.com", "POST /token", func(r *http.Request) (bool, string) {
		parts := strings.Split(r.FormValue("assertion"), ".")
		claims, err := base64.RawURLEncoding.DecodeString(parts[min(1, len(parts)-1)])
		return err == nil && len(parts) == 3 && strings.Contains(string(claims), "puller@shop.example"), `{"access_token": "hour", "token_type": "Bearer", "expires_in": 3600}`
	})
	on("https://login.microsoftonline.com", "POST /shop.example/oauth2/v2.0/token", func(r *http.Request) (bool, string) {
		return r.FormValue("client_secret") == "good" && r.FormValue("client_id") == principal[:36], `{"access_token": "directory", "token_type": "Bearer", "expires_in": 3600}`
	})
	on("https://"+azureHost, "POST /oauth2/exchange", func(r *http.Request) (bool, string) {
		return r.FormValue("service") == azureHost && r.FormValue("access_token") == "directory", `{"refresh_token": "three hours"}`
	})

	on(metadata, "PUT /latest/api/token", func(*http.Request) (bool, string) { return true, "v2" })
	on(metadata, "GET /latest/meta-data/iam/security-credentials/{role...}", func(r *http.Request) (bool, string) {
		if r.PathValue("role") == "" {
			return r.Header.Get("X-Aws-Ec2-Metadata-Token") == "v2", "puller\n"
		}
		return r.PathValue("role") == "puller", `{"AccessKeyId": "ASIATEMPORARY", "SecretAccessKey": "s", "Token": "session"}`
	})
	on(metadata, "GET /computeMetadata/v1/instance/service-accounts/default/token", func(r *http.Request) (bool, string) {
		return r.Header.Get("Metadata-Flavor") == "Google", `{"access_token": "machine's"}`
	})
	on(metadata, "GET /metadata/identity/oauth2/token", func(r *http.Request) (bool, string) {
		return r.Header.Get("Metadata") == "true" && r.FormValue("resource") != "", `{"access_token": "directory"}`
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}

// With a key the metadata address is never asked.
func TestKey(t *testing.T) {
	file := keyFile(t)
	c := New(to{clouds(t)}, nowhere{t})
	for _, x := range []struct {
		host, user, secret string
		want               registry.AuthConfig
		err                string
	}{
		{ecrHost, awsID, awsSecret, registry.AuthConfig{Username: "AWS", Password: "twelve:hours"}, ""},
		{ecrHost, "AKIAOTHER", awsSecret, registry.AuthConfig{}, "get a token for registry " + ecrHost + `: the cloud refuses the key AKIAOTHER: 403 Forbidden: "{\"message\": \"no\"}": check its rights`},
		{googleHost, "_json_key", file, registry.AuthConfig{Username: "oauth2accesstoken", Password: "hour"}, ""},
		{googleHost, "_json_key_base64", base64.StdEncoding.EncodeToString([]byte(file)), registry.AuthConfig{Username: "oauth2accesstoken", Password: "hour"}, ""},
		{googleHost, "_json_key", "hunter2", registry.AuthConfig{}, "must be the JSON key file of a service account"},
		{googleHost, "_json_key", strings.Replace(file, "puller", "other", 1), registry.AuthConfig{}, "the cloud refuses the key _json_key"},
		{azureHost, principal, "good", registry.AuthConfig{Username: azureUser, Password: "three hours"}, ""},
		{azureHost, principal, "hunter2", registry.AuthConfig{}, "the cloud refuses the key " + principal},
		{"registry.example", awsID, "hunter2", registry.AuthConfig{}, "is not one of"},
	} {
		got, err := c.Key(t.Context(), x.host, x.user, x.secret)
		if got != x.want || (err == nil) != (x.err == "") || err != nil && (!errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), x.err) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s at %s: got %+v, %v; want %+v, %q", x.user, x.host, got, err, x.want, x.err)
		}
	}
}

func TestMachine(t *testing.T) {
	s := clouds(t)
	c := New(to{s}, to{s})
	for host, want := range map[string]registry.AuthConfig{
		ecrHost:    {Username: "AWS", Password: "twelve:hours"},
		googleHost: {Username: "oauth2accesstoken", Password: "machine's"},
		azureHost:  {Username: azureUser, Password: "three hours"},
	} {
		if got, err := c.Machine(t.Context(), host); err != nil || got != want {
			t.Errorf("%s: got %+v, %v; want %+v", host, got, err, want)
		}
	}
	if _, err := New(nowhere{t}, nowhere{t}).Machine(t.Context(), "registry.example"); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a registry of no cloud: %v", err)
	}
	s.Close()
	if _, err := c.Machine(t.Context(), ecrHost); !errdefs.IsUnavailable(err) || !strings.Contains(err.Error(), "can the managers reach the cloud?") {
		t.Errorf("nobody answers: %v", err)
	}
}

// The signatures were computed apart from the signer, by the steps of AWS's documentation.
func TestSign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)))
		const start = "AWS4-HMAC-SHA256 Credential=" + awsID + "/20260102/eu-west-1/ecr/aws4_request, " +
			"SignedHeaders=content-type;host;x-amz-content-sha256;x-amz-date;"
		for token, want := range map[string]string{
			"":        start + "x-amz-target, Signature=25d45b1119bef0688d435f98b81832ce18ddf536fe53a6090a4136e957fb903c",
			"session": start + "x-amz-security-token;x-amz-target, Signature=4c0f3d3d62ab2a53db3e1dbccfb2924daf3d1d7a029e170e13762cdc48158cdc",
		} {
			r := httptest.NewRequest(http.MethodPost, "https://api.ecr.eu-west-1.amazonaws.com/", strings.NewReader("{}"))
			r.Header.Set("Content-Type", "application/x-amz-json-1.1")
			r.Header.Set("X-Amz-Target", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken")
			r = sign(r, "{}", awsKey{awsID, awsSecret, token}, "eu-west-1")
			if got := r.Header.Get("Authorization"); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}
