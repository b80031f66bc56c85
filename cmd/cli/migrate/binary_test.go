package migrate

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"

	"skein/cmd/cli/upgrade/manifest"
)

// clusterWithSecret has one secret. Any call but SecretList panics, so a test notices an attempt to change something.
type clusterWithSecret struct {
	client.APIClient
	name string
}

func (c clusterWithSecret) SecretList(context.Context, client.SecretListOptions) (client.SecretListResult, error) {
	var secret swarm.Secret
	secret.Spec.Name = c.name
	return client.SecretListResult{Items: []swarm.Secret{secret}}, nil
}

// writeELF writes a program with one segment. PT_INTERP makes it a dynamically linked one.
func writeELF(t *testing.T, path string, segmentType elf.ProgType) {
	t.Helper()
	const headerSize, segmentSize = 64, 56
	content := []byte("/lib/ld.so\x00")
	header := elf.Header64{Version: 1, Phoff: headerSize, Phentsize: segmentSize, Phnum: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little-endian, version 1
	segment := elf.Prog64{Type: uint32(segmentType), Off: headerSize + segmentSize, Filesz: uint64(len(content))}

	var file bytes.Buffer
	for _, part := range []any{header, segment, content} {
		if err := binary.Write(&file, binary.LittleEndian, part); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writeMixedRelease returns a release whose binary is static for amd64, and dynamically linked for arm64.
func writeMixedRelease(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	release := manifest.Manifest{Version: "1.0.0", FeatureLevel: 1}
	for arch, segmentType := range map[string]elf.ProgType{"amd64": elf.PT_LOAD, "arm64": elf.PT_INTERP} {
		path := filepath.Join(dir, arch)
		writeELF(t, path, segmentType)
		sum, err := manifest.Checksum(path)
		if err != nil {
			t.Fatal(err)
		}
		release.Files = append(release.Files, manifest.File{Name: arch, Arch: arch, Format: "binary", SHA256: sum})
	}

	text, err := json.Marshal(release)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, manifest.Name), text, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestADynamicBinaryIsRefusedOnlyWhereAHelperRuns(t *testing.T) {
	const static, dynamic = "x86_64", "aarch64"
	release := writeMixedRelease(t)
	for _, c := range []struct {
		name            string
		source, cluster string
		hasVolume       bool
		secret          string
		refused         bool
	}{
		{name: "static on both sides", source: static, cluster: static, hasVolume: true, secret: "new"},
		{name: "the sender of a volume", source: dynamic, cluster: static, hasVolume: true, refused: true},
		{name: "the receiver of a volume", source: static, cluster: dynamic, hasVolume: true, refused: true},
		{name: "the reader of a secret", source: dynamic, cluster: static, secret: "new", refused: true},
		{name: "a secret needs no receiver", source: static, cluster: dynamic, secret: "new"},
		{name: "the cluster has the secret", source: dynamic, cluster: dynamic, secret: "present"},
		{name: "no volume and no secret", source: dynamic, cluster: dynamic},
	} {
		t.Run(c.name, func(t *testing.T) {
			source := &host{info: system.Info{Architecture: c.source}}
			cluster := &host{info: system.Info{Architecture: c.cluster}, APIClient: clusterWithSecret{name: "present"}}
			shop := &stack{}
			if c.hasVolume {
				shop.volumes = []*volume{{from: "pg", to: "shop_pg", host: source}}
			}
			if c.secret != "" {
				shop.secrets = map[string]string{c.secret: "id"}
			}
			carrier := &carrier{src: &inventory{host: source}, to: cluster, stacks: []*stack{shop}, release: release}

			err := carrier.checkHelperBinaries(t.Context())
			if (err != nil) != c.refused {
				t.Fatalf("got %v, want an error: %v", err, c.refused)
			}
			if c.refused && !strings.Contains(err.Error(), "CGO_ENABLED=0") {
				t.Errorf("%q does not name the fix", err)
			}
		})
	}
}
