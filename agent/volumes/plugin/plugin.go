// Package plugin speaks Docker's volume plugin protocol, JSON over HTTP, to programs that listen on a Unix socket or a TCP port. It neither
// installs nor starts them.
package plugin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"skein/runtime/errkind"
)

const (
	mediaType     = "application/vnd.docker.plugins.v1.2+json"
	maxAnswer     = 16 << 20
	queryTimeout  = 10 * time.Second
	changeTimeout = 2 * time.Minute // Docker's: a cloud's disk takes its time
)

// Plugin is a volume plugin that has answered.
type Plugin struct {
	Name    string
	address address
}

// Open finds and activates a plugin. Nothing is kept between uses, so plugins may restart at any time.
func (d Dirs) Open(ctx context.Context, name string) (Plugin, error) {
	p, path := Plugin{Name: name}, d.find(name)
	if path == "" {
		return p, errkind.NotFound("error looking up volume plugin %s: plugin %q not found: start it with its socket in %s", name, name, strings.Join(d, " or "))
	}
	var err error
	if p.address, err = readAddress(path); err != nil {
		return p, errkind.Invalid("volume plugin %s: %s: %v", name, path, err)
	}
	a, err := p.call(ctx, queryTimeout, "Plugin.Activate", request{})
	if err == nil && !slices.Contains(a.Implements, "VolumeDriver") {
		err = errkind.Invalid("plugin %s is not a volume driver: it implements %v", name, a.Implements)
	}
	return p, err
}

// Volume is what a plugin says about a volume.
type Volume struct {
	Name, Mountpoint, CreatedAt string
	Status                      map[string]any
}

type request struct {
	Name string            `json:",omitempty"`
	ID   string            `json:",omitempty"`
	Opts map[string]string `json:",omitzero"`
}

type answer struct {
	Err          string
	Implements   []string
	Mountpoint   string
	Volume       Volume
	Volumes      []Volume
	Capabilities struct{ Scope string }
}

// Create makes a volume.
func (p Plugin) Create(ctx context.Context, name string, opts map[string]string) error {
	if opts == nil {
		opts = map[string]string{}
	}
	_, err := p.call(ctx, changeTimeout, "VolumeDriver.Create", request{Name: name, Opts: opts})
	return err
}

// Remove deletes a volume.
func (p Plugin) Remove(ctx context.Context, name string) error {
	_, err := p.call(ctx, changeTimeout, "VolumeDriver.Remove", request{Name: name})
	return err
}

// Mount returns the directory at which the volume is until Unmount is called with the same id.
func (p Plugin) Mount(ctx context.Context, name, id string) (string, error) {
	a, err := p.call(ctx, changeTimeout, "VolumeDriver.Mount", request{Name: name, ID: id})
	if err == nil && !filepath.IsAbs(a.Mountpoint) {
		err = fmt.Errorf("volume plugin %s: mount point %.200q is not an absolute path", p.Name, a.Mountpoint)
	}
	return a.Mountpoint, err
}

// Unmount undoes Mount.
func (p Plugin) Unmount(ctx context.Context, name, id string) error {
	_, err := p.call(ctx, changeTimeout, "VolumeDriver.Unmount", request{Name: name, ID: id})
	return err
}

// Get describes a volume. The protocol does not distinguish a missing volume from other failures.
func (p Plugin) Get(ctx context.Context, name string) (Volume, error) {
	a, err := p.call(ctx, queryTimeout, "VolumeDriver.Get", request{Name: name})
	if err == nil && a.Volume.Name == "" {
		err = errkind.NotFound("volume plugin %s has no volume %s", p.Name, name)
	}
	return a.Volume, err
}

// List returns all volumes.
func (p Plugin) List(ctx context.Context) ([]Volume, error) {
	a, err := p.call(ctx, queryTimeout, "VolumeDriver.List", request{})
	return a.Volumes, err
}

// Scope is "global" if all nodes see the same volumes, otherwise "local". Plugins need not say.
func (p Plugin) Scope(ctx context.Context) string {
	if a, _ := p.call(ctx, queryTimeout, "VolumeDriver.Capabilities", request{}); strings.EqualFold(a.Capabilities.Scope, "global") {
		return "global"
	}
	return "local"
}

// Refusal is an error that the plugin answered with. After other errors it may or may not have acted.
type Refusal string

func (r Refusal) Error() string { return string(r) }

func (p Plugin) call(ctx context.Context, timeout time.Duration, method string, r request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := p.post(ctx, method, r)
	if err != nil {
		err = fmt.Errorf("volume plugin %s: %s: %w", p.Name, method, err)
	}
	return a, err
}

func (p Plugin) post(ctx context.Context, method string, r request) (a answer, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return a, err
	}
	base := "http://plugin/"
	if p.address.tls != nil {
		base = "https://" + p.address.at + "/"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+method, bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	req.Header = http.Header{"Accept": {mediaType}, "Content-Type": {mediaType}}
	transport := http.Transport{DisableKeepAlives: true, TLSClientConfig: p.address.tls, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, p.address.network, p.address.at)
	}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer)); err != nil {
		return a, err
	}
	err = json.Unmarshal(body, &a)
	if a.Err != "" || resp.StatusCode != http.StatusOK {
		return a, Refusal(fmt.Sprintf("%.1000s", cmp.Or(a.Err, string(bytes.TrimSpace(body)), resp.Status)))
	}
	return a, err
}
