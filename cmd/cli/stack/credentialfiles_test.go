package stack

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/runtime/packed"
)

// readForDeploy reads a Compose file of the project shop, whose other stack reads config/staging.env.
func readForDeploy(t *testing.T, text string) *Stack {
	if err := os.WriteFile("a.yml", []byte("name: shop\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	source := must(Open(Input{Files: []string{"a.yml"}}))
	source.useRecord(&project.Record{EnvFilesByProject: map[string][]project.EnvFiles{
		project.NameDigest("shop"): {{Paths: []string{"config/staging.env"}}},
		project.NameDigest("blog"): {{Paths: []string{"blog.env"}}},
	}})

	s := must(source.ReadCompose(t.Context(), "shop"))
	s.findCandidates = source.candidateFinder(t.Context(), s)
	return s
}

func selfSigned(usage x509.ExtKeyUsage) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{usage}}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key))}))
}

func TestWhichFilesAreCredentials(t *testing.T) {
	recoveryKey, _, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	const plain = "services: {web: {build: .}}"

	tests := []struct {
		name, compose string
		files         map[string]string
		tracked       []string
		want          string
	}{
		{name: ".env", compose: plain, files: map[string]string{".env": "A=b"}, want: ".env"},
		{name: "a committed .env", compose: plain, files: map[string]string{".env": "A=b"}, tracked: []string{".env"}},
		{name: "an untracked .env", compose: plain, files: map[string]string{".env": "A=b", "a": "a"}, tracked: []string{"a"}, want: ".env"},
		{name: "a backup of .env", compose: plain, files: map[string]string{".env.bak": "A=b", ".env.example": "A=b"}, want: ".env.bak"},
		{name: "an empty .env", compose: plain, files: map[string]string{".env": ""}},
		{name: "a folder named .env", compose: plain, files: map[string]string{".env/bin/python": "p"}},
		{name: "a service's env file", compose: "services: {web: {build: ., env_file: web.vars}}", files: map[string]string{"web.vars": "A=b"}, want: "web.vars"},
		{
			name: "secrets of a service and of a build", files: map[string]string{"a.txt": "a", "b.txt": "b"}, want: "a.txt b.txt",
			compose: "services: {web: {build: {context: ., secrets: [b]}, secrets: [a]}}\nsecrets: {a: {file: a.txt}, b: {file: b.txt}}",
		},
		{name: "other stacks' env files", compose: plain, files: map[string]string{"config/staging.env": "A=b", "blog.env": "A=b"}, want: "config/staging.env"},
		{name: "a recovery key", compose: plain, files: map[string]string{"keys/shop.key": recoveryKey, "license.key": strings.Repeat("x", 99)}, want: "keys/shop.key"},
		{
			name: "a client's key", compose: plain, want: "ci/key.pem",
			files: map[string]string{
				"ci/key.pem": "k", "ci/cert.pem": selfSigned(x509.ExtKeyUsageClientAuth),
				"tls/key.pem": "k", "tls/cert.pem": selfSigned(x509.ExtKeyUsageServerAuth),
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, test.files)
			if test.tracked != nil {
				track(test.tracked...)
			}

			s := readForDeploy(t, test.compose)
			found := s.credentialFinder(t.Context())(s.dir, func(string) bool { return true })
			if strings.Join(found, " ") != test.want {
				t.Errorf("got %q, want %q", found, test.want)
			}
		})
	}
}

func TestABoundFolderLeavesOutCredentials(t *testing.T) {
	writeTree(t, map[string]string{"site/a": "a", "site/.env": "A=b", "only/.env": "A=b"})
	const withOwnBind = "./site:/s:ro, ./site/.env:/s/.env:ro"

	tests := []struct {
		name, binds string
		before      map[string]swarm.Service
		want        string
		isNoted     bool
	}{
		{name: "a new bind", binds: "./site:/s:ro", want: "./site/a", isNoted: true},
		{name: "the tasks lack it", binds: "./site:/s:ro", before: deployedWeb("", "", "/s/a"), want: "./site/a", isNoted: true},
		{name: "the tasks have it", binds: "./site:/s:ro", before: deployedWeb("", "", "/s/.env", "/s/a"), want: "./site/.env ./site/a"},
		{name: "bound by itself", binds: withOwnBind, want: "./site/a ./site/.env/"},
		{name: "deployed by itself", binds: withOwnBind, before: deployedWeb("", "", "/s/.env", "/s/a"), want: "./site/a ./site/.env/"},
		{name: "the folder has nothing else", binds: "./only:/s:ro", want: "./only/.env"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := readForDeploy(t, "services: {web: {image: a, volumes: ["+test.binds+"]}}")
			s.before = test.before
			s.findBoundCredentials(t.Context())

			var uploaded []string
			for _, b := range s.readBinds() {
				(&Deployment{stack: s}).noteLeftOutCredentials(b)
				for _, f := range b.Files {
					uploaded = append(uploaded, b.Path+"/"+f.Name)
				}
			}
			if strings.Join(uploaded, " ") != test.want || (len(s.notices) > 0) != test.isNoted {
				t.Errorf("uploads %q with the notices %v; want %q, noted: %v", uploaded, s.notices, test.want, test.isNoted)
			}
		})
	}
}

func TestALargeFolderKeepsItsCredentialsUntilItChanges(t *testing.T) {
	tests := []struct {
		name            string
		deployedWithout string
		edit            map[string]string
		isLeftOut       bool
	}{
		{name: "the tasks have the file"},
		{name: "the tasks lack it", deployedWithout: ".env", isLeftOut: true},
		{name: "the folder has changed", edit: map[string]string{"site/more": "a"}, isLeftOut: true},
		{name: "the file has changed", edit: map[string]string{"site/.env": "A=c"}, isLeftOut: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"site/photo": tooLarge, "site/.env": "A=b"})
			files := must(listFiles("site", func(name string) bool { return name == test.deployedWithout }))
			layer := must(packedPath{listing: files, inProject: "./site"}.write(t.Context(), io.Discard))
			container := &swarm.ContainerSpec{Mounts: []mount.Mount{packed.ImageOf("shop", layer).Mount("./site", "/s")}}

			for name, content := range test.edit {
				if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			s := readForDeploy(t, "services: {web: {image: a, volumes: [./site:/s:ro]}}")
			s.before = map[string]swarm.Service{"shop_web": {Spec: swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: container}}}}
			s.findBoundCredentials(t.Context())

			if isLeftOut := s.skipCredentials(s.readBinds()[0].Source)(".env"); isLeftOut != test.isLeftOut {
				t.Errorf("left out: %v, want %v", isLeftOut, test.isLeftOut)
			}
		})
	}
}
