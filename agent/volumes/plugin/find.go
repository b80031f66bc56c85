package plugin

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"skein/runtime/textfile"
)

// Dirs are the directories in which a plugin has NAME.sock, NAME.spec with its address, or NAME.json, each also in a directory NAME.
type Dirs []string

// Names lists the plugins without calling them.
func (d Dirs) Names() []string {
	var names []string
	for _, dir := range d {
		entries, _ := os.ReadDir(dir) // most nodes have no such directory
		for _, e := range entries {
			name := e.Name()
			if !e.IsDir() {
				name = strings.TrimSuffix(name, filepath.Ext(name))
			}
			if name != "local" && d.find(name) != "" {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// find returns the path of a plugin's socket or file, or nothing.
func (d Dirs) find(name string) string {
	if !filepath.IsLocal(name) || strings.Contains(name, "/") {
		return ""
	}
	for _, dir := range d {
		for _, ext := range []string{".sock", ".spec", ".json"} {
			for _, path := range []string{filepath.Join(dir, name+ext), filepath.Join(dir, name, name+ext)} {
				if st, err := os.Stat(path); err == nil && (ext == ".sock" && st.Mode()&fs.ModeSocket != 0 || ext != ".sock" && st.Mode().IsRegular()) {
					return path
				}
			}
		}
	}
	return ""
}

// address is where a plugin listens.
type address struct {
	network, at string
	tls         *tls.Config // nil: plain HTTP
}

// readAddress reads what find has found.
func readAddress(path string) (address, error) {
	if filepath.Ext(path) == ".sock" {
		return address{network: "unix", at: path}, nil
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return address{}, err
	}
	var spec struct {
		Addr      string
		TLSConfig tlsFiles
	}
	if filepath.Ext(path) == ".spec" {
		spec.Addr = string(bytes.TrimSpace(text))
	} else if err := json.Unmarshal(text, &spec); err != nil {
		return address{}, err
	}
	if socket, ok := strings.CutPrefix(spec.Addr, "unix://"); ok {
		return address{network: "unix", at: socket}, nil
	}
	u, err := url.Parse(spec.Addr)
	if err != nil || u.Port() == "" || !slices.Contains([]string{"tcp", "http", "https"}, u.Scheme) {
		return address{}, errors.New("want the address unix:///PATH, tcp://HOST:PORT or https://HOST:PORT")
	}
	a := address{network: "tcp", at: u.Host}
	if u.Scheme == "https" {
		a.tls, err = spec.TLSConfig.load(u.Hostname())
	}
	return a, err
}

type tlsFiles struct {
	InsecureSkipVerify        bool
	CAFile, CertFile, KeyFile string
}

func (f tlsFiles) load(server string) (*tls.Config, error) {
	c := &tls.Config{ServerName: server, InsecureSkipVerify: f.InsecureSkipVerify}
	if f.CAFile != "" {
		c.RootCAs = x509.NewCertPool()
		if err := textfile.AddCertificates(c.RootCAs, f.CAFile); err != nil {
			return nil, err
		}
	}
	if f.CertFile == "" {
		return c, nil
	}
	own, err := textfile.LoadKeyPair(f.CertFile, f.KeyFile)
	c.Certificates = []tls.Certificate{own}
	return c, err
}
