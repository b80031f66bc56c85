package machines

import (
	"bytes"
	"compress/gzip"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image/registry"
	"skein/test/manual/shown"
)

// tutorial installs the package on a clean machine, and follows the tutorial there with the example app that the package has.
func tutorial(t *testing.T) {
	r := newRig(t)
	r.serveDockerHub()
	a := r.boot("a", "203.0.113.1")
	a.findDockerHub()
	a.must("cd /tmp; curl -fsSO " + releaseURL + "/" + r.deb() + "; apt-get install -y ./" + r.deb())

	// The machine's containers must be in its cgroup, as they are after a login.
	overSSH := func(script string) (string, bool) {
		// SSH does not keep the order between two streams.
		printed, ok := r.laptop.try(asAnn("ssh root@a " + quote("bash -ec "+quote(script)+" 2>&1")))
		return strings.ReplaceAll(printed, "c1-", ""), ok // the page shortens the nodes' names
	}
	var listings int
	for _, step := range r.stepsOf("start/tutorial.md") {
		printed := r.follow(step, overSSH)
		if !strings.HasSuffix(step.command, `/orders"`) {
			continue
		}
		// The comparison with the page takes any number for any other.
		listings++
		if printed != `[{"id":2,"item":"needles"},{"id":1,"item":"wool"}]` {
			t.Errorf("the shop has the orders %s", printed)
		}
	}
	if listings != 3 {
		t.Errorf("the orders were listed %d times, want after the first deploy, the rollback and the restore", listings)
	}
	a.must("! ip netns | grep skein-c1 && ! ls /root/skein-tutorial && systemctl is-active skein")
}

// step is one command of a page, with the output that the page shows for it, if any.
type step struct{ command, output string }

// fencedBlock is a block of code in a page.
type fencedBlock struct{ language, text string }

// blocksOf reads a page, which is named by its path below docs.
func (r *rig) blocksOf(page string) (blocks []fencedBlock) {
	parts := strings.Split(r.read("../../docs/"+page), "```")
	for i := 1; i < len(parts); i += 2 {
		language, text, _ := strings.Cut(parts[i], "\n")
		blocks = append(blocks, fencedBlock{language, text})
	}
	return blocks
}

// stepsOf returns the commands of a page, each of which must be one line.
func (r *rig) stepsOf(page string) (steps []step) {
	for _, block := range r.blocksOf(page) {
		switch block.language {
		case "sh":
			for line := range strings.Lines(block.text) {
				steps = append(steps, step{command: strings.TrimSpace(line)})
			}
		case "output":
			steps[len(steps)-1].output = block.text
		}
	}
	return steps
}

// onlyLooks says whether the command changes nothing, so that a reader can repeat it until the cluster has settled.
func (s step) onlyLooks() bool {
	for _, prefix := range []string{"skein status", "skein why", "skein node ls", "skein machine ls"} {
		if strings.HasPrefix(s.command, prefix) {
			return true
		}
	}
	return strings.HasPrefix(s.command, "curl ") && !strings.Contains(s.command, " -d ")
}

// follow runs a step in a new shell that has the folder and the variables of the step before, and compares its output with the page's.
func (r *rig) follow(s step, shell func(script string) (printed string, ok bool)) (printed string) {
	r.Helper()
	script := "touch ~/.reader; . ~/.reader; set -a\n" + s.command + "\n" + `{ export -p; printf 'cd %q\n' "$PWD"; } >~/.reader`
	began := time.Now()
	if s.onlyLooks() {
		// These commands exit with 1 when they report a problem, so only their output counts.
		r.eventually(s.command, func() (string, bool) {
			printed, _ = shell(script)
			return printed, shown.Check(s.output, printed) == nil
		})
		r.Logf("$ %s (%v)\n%s", s.command, time.Since(began).Round(time.Second), printed)
		return printed
	}
	printed, ok := shell(script)
	r.Logf("$ %s (%v)\n%s", s.command, time.Since(began).Round(time.Second), printed)
	if !ok {
		r.Fatal("the command has failed")
	}
	if s.output != "" {
		if err := shown.Check(s.output, printed); err != nil {
			r.Error(err)
		}
	}
	return printed
}

const (
	dockerHubName = "registry-1.docker.io"
	// dockerHubAddress is the rig's second address, since another server has port 443 of the first.
	dockerHubAddress = "10.1.0.254"
)

// startPostgres does what the example needs of the official image: it sets up an empty volume, with the password of its environment.
const startPostgres = `set -e
mkdir -p "$PGDATA" /var/run/postgresql
chown postgres "$PGDATA" /var/run/postgresql
chmod 700 "$PGDATA"
if [ ! -f "$PGDATA/PG_VERSION" ]; then
	echo "${POSTGRES_PASSWORD:?}" >/tmp/password
	su postgres -c "/pg/initdb --no-sync -A trust --pwfile /tmp/password $PGDATA"
	echo host all all all scram-sha-256 >>"$PGDATA/pg_hba.conf"
fi
exec start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -h '*' -c jit=off
`

// serveDockerHub serves stand-ins for the base images of docs/example, which are made of Debian's packages.
// Machines that boot afterwards trust the server.
func (r *rig) serveDockerHub() {
	hub, err := registry.New(registry.Config{})
	r.check(err)
	python := filepath.Join(r.TempDir(), "python.tar")
	if out, err := exec.Command("../manual/start/python-image", python).CombinedOutput(); err != nil {
		r.Fatalf("make the image of Python: %v\n%s", err, out)
	}
	r.publish(hub, "library/python:3.13-slim", python, ocispec.ImageConfig{Env: []string{"PATH=/usr/bin:/bin"}})
	r.publish(hub, "library/postgres:17", r.postgres(), ocispec.ImageConfig{
		Env:        []string{"PATH=/bin:/pg", "PGDATA=/var/lib/postgresql/data"},
		Cmd:        []string{"sh", "-c", startPostgres},
		Volumes:    map[string]struct{}{"/var/lib/postgresql/data": {}},
		StopSignal: "SIGINT",
	})

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	r.check(err)
	template := &x509.Certificate{DNSNames: []string{dockerHubName}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "the rig's registry"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	r.check(err)
	r.trust += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	certificate := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	r.serve(dockerHubAddress+":443", &http.Server{Handler: hub, TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}})
}

// findDockerHub leads the machine to the server of serveDockerHub.
func (m *machine) findDockerHub() {
	m.must("echo " + dockerHubAddress + " " + dockerHubName + " >>/etc/hosts")
}

// publish puts an image into the registry. Its only layer is the tar archive in the file.
func (r *rig) publish(hub *registry.Registry, name, file string, settings ocispec.ImageConfig) {
	archive := []byte(r.read(file))
	var layer bytes.Buffer
	packer, err := gzip.NewWriterLevel(&layer, gzip.NoCompression) // nothing is short here but processor time
	r.check(err)
	_, err = packer.Write(archive)
	r.check(err)
	r.check(packer.Close())

	config, err := json.Marshal(ocispec.Image{
		Platform: ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH},
		Config:   settings,
		RootFS:   ocispec.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(archive)}},
	})
	r.check(err)
	describe := func(mediaType string, content []byte) ocispec.Descriptor {
		return ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	}
	manifest, err := json.Marshal(ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2},
		MediaType: ocispec.MediaTypeImageManifest,
		Config:    describe(ocispec.MediaTypeImageConfig, config),
		Layers:    []ocispec.Descriptor{describe(ocispec.MediaTypeImageLayerGzip, layer.Bytes())},
	})
	r.check(err)
	_, err = hub.Put(name, ocispec.MediaTypeImageManifest, manifest, config, layer.Bytes())
	r.check(err)
}
