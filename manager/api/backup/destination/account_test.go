package destination

import (
	"context"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"skein/manager/api/backup/destination/s3test"
)

// asService gives the process the environment of a system service, and its user a home with AWS's files.
func asService(t *testing.T, config string) (home string) {
	home = t.TempDir()
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") || name == "HOME" {
			t.Setenv(name, "")
		}
	}
	currentUser = func() (*user.User, error) { return &user.User{HomeDir: home}, nil }
	t.Cleanup(func() { currentUser = user.Current })
	write(t, home+"/.aws/config", config)
	write(t, home+"/.aws/credentials", "[default]\naws_access_key_id = "+s3test.KeyID+"\naws_secret_access_key = "+s3test.Secret+"\n")
	return home
}

func write(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEndpointOfAServiceWithoutHome(t *testing.T) {
	for config, want := range map[string]string{
		"": amazon,
		"[default]\nendpoint_url = http://a.test\n":                                                                                                              "http://a.test",
		"[default]\ns3 =\n  endpoint_url = http://a.test\n":                                                                                                      "http://a.test",
		"[default]\nendpoint_url = http://a.test\nservices = own\n[services own]\nsqs =\n  endpoint_url = http://q.test\n":                                       "http://a.test",
		"[default]\nendpoint_url = http://a.test\nservices = own\n[services own]\ns3 =\n  endpoint_url = http://b.test\nsqs =\n  endpoint_url = http://q.test\n": "http://b.test",
		"[default]\r\nservices = own\r\n\r\n[services own]\r\ns3 = \r\n\tendpoint_url=http://b.test\r\n":                                                         "http://b.test",
	} {
		asService(t, config)
		if c, err := (Bucket{}).connect(); err != nil || c.endpoint != want || c.key != s3test.KeyID {
			t.Errorf("%q: got %+v, %v; want %s", config, c, err, want)
		}
	}
}

func TestCABundle(t *testing.T) {
	web := httptest.NewTLSServer(s3test.Start(t))
	defer web.Close()
	bundle := t.TempDir() + "/ca.pem"
	write(t, bundle, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})))
	for _, c := range []struct{ env, profile, want string }{{"", "", "unknown authority"}, {bundle, "/none", ""}, {"", bundle, ""}, {os.DevNull, "", "no certificate"}} {
		asService(t, "[default]\nendpoint_url = "+web.URL+"\nca_bundle = "+c.profile+"\n")
		t.Setenv("AWS_CA_BUNDLE", c.env)
		_, err := Bucket{bucket: s3test.Name}.Save(t.Context(), "k", strings.NewReader("x"))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The library knows Google by its name. Every connection goes to the test's server.
func TestUploadToGoogle(t *testing.T) {
	s, before := s3test.Start(t), newTransport
	t.Cleanup(func() { newTransport = before })
	newTransport = func(bool) (*http.Transport, error) {
		return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(s.URL, "http://"))
		}}, nil
	}
	asService(t, "[default]\nendpoint_url = http://storage.googleapis.com\nregion = "+s3test.Region+"\n")
	for _, size := range []int64{0, 1, partSize, partSize + 1} {
		content := strings.Repeat("x", int(size))
		if n, err := (Bucket{bucket: s3test.Name}).Save(t.Context(), "k", strings.NewReader(content)); err != nil || n != size || string(s.Object("k")) != content {
			t.Errorf("%d bytes: saved %d, %v", size, n, err)
		}
	}
}
