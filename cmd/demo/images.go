package demo

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/cmd/dev"
	"skein/runtime/image"
	"skein/runtime/image/registry"
)

// versions of the web app, oldest first.
var versions = []string{"v1", "v2"}

// images is the demo's registry and what it serves.
type images struct {
	server *http.Server
	served chan error
	host   string // host:port
}

// program is where the web app's images have their executable.
const program = "/skein"

// webApp is what the images run.
type webApp struct {
	binary    []byte
	libraries []image.File
	command   []string
}

// readWebApp reads a static build of cmd/demo/webapp. Without a file, the app is this very binary (see webCommand).
func readWebApp(file string) (webApp, error) {
	if file != "" {
		binary, err := os.ReadFile(file)
		return webApp{binary: binary, command: []string{program}}, err
	}

	binary, err := os.ReadFile("/proc/self/exe") // also when the file was replaced since
	if err != nil {
		return webApp{}, err
	}
	beside, err := libraries("self")
	return webApp{binary: binary, libraries: beside, command: []string{program, "demo", webCommandName}}, err
}

// webImages makes an image per version: the same layer, another configuration.
func webImages(file string) (map[string]image.Artifact, error) {
	app, err := readWebApp(file)
	if err != nil {
		return nil, fmt.Errorf("read the web app's program: %w", err)
	}

	config := func(version string) ocispec.ImageConfig {
		return ocispec.ImageConfig{
			Entrypoint: app.command, Env: []string{"VERSION=" + version},
			ExposedPorts: map[string]struct{}{"8080/tcp": {}}, User: "65534:65534",
		}
	}
	first, err := image.FromBinary(program, app.binary, ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH}, config(versions[0]), app.libraries...)
	if err != nil {
		return nil, err
	}
	out := map[string]image.Artifact{versions[0]: first}
	for _, v := range versions[1:] {
		if out[v], err = first.WithConfig(config(v)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// serveImages starts a registry on the cluster's network with the images as web:VERSION.
func serveImages(cluster *dev.Cluster, imgs map[string]image.Artifact) (*images, error) {
	reg, err := registry.New(registry.Config{})
	if err != nil {
		return nil, err
	}
	l, err := cluster.Listen()
	if err != nil {
		return nil, fmt.Errorf("registry: %w", err)
	}
	m := &images{host: l.Addr().String(), served: make(chan error, 1)}
	for v, art := range imgs {
		if _, err := reg.Put("web:"+v, art.MediaType, art.Manifest, art.Blobs()...); err != nil {
			l.Close()
			return nil, fmt.Errorf("image web:%s: %w", v, err)
		}
	}
	m.server = &http.Server{Handler: reg, ReadHeaderTimeout: 10 * time.Second}
	go func() { m.served <- m.server.Serve(l) }()
	return m, nil
}

func (m *images) ref(version string) string { return m.host + "/web:" + version }

func (m *images) close() {
	_ = m.server.Close()
	<-m.served
}
