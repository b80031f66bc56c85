package plugin

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	driver := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"Implements": ["VolumeDriver"]}`) })
	dir, plain, secure := t.TempDir(), httptest.NewServer(driver), httptest.NewTLSServer(driver)
	defer plain.Close()
	defer secure.Close()
	l, err := net.Listen("unix", dir+"/own.sock")
	if err != nil {
		t.Fatal(err)
	}
	local := &httptest.Server{Listener: l, Config: &http.Server{Handler: driver}}
	local.Start()
	defer local.Close()
	for name, text := range map[string]string{
		"ca.pem":         string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})),
		"spec.spec":      "unix://" + dir + "/own.sock\r\n",
		"tcp.spec":       "tcp://" + plain.Listener.Addr().String(),
		"a.b/a.b.json":   `{"Name": "a.b", "Addr": "unix://` + dir + `/own.sock"}`,
		"tls.json":       `{"Addr": "` + secure.URL + `", "TLSConfig": {"CAFile": "` + dir + `/ca.pem"}}`,
		"unchecked.json": `{"Addr": "` + secure.URL + `", "TLSConfig": {"InsecureSkipVerify": true}}`,
		"stranger.json":  `{"Addr": "` + secure.URL + `"}`,
		"broken.json":    `{"Addr": "/run/x.sock"}`,
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	dirs := Dirs{dir + "/none", dir}
	if got, want := dirs.Names(), strings.Fields("a.b broken own spec stranger tcp tls unchecked"); !slices.Equal(got, want) {
		t.Errorf("names %q, want %q", got, want)
	}
	for name, want := range map[string]string{
		"own": "", "spec": "", "tcp": "", "a.b": "", "tls": "", "unchecked": "", "stranger": "unknown authority", "broken": "broken.json: want the address", "ca": "not found",
	} {
		if _, err := dirs.Open(t.Context(), name); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
