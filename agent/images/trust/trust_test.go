package trust_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"skein/agent/images/trust"
)

var (
	image = digest.FromString("image")
	other = digest.FromString("other")
)

// hashing is a key that signs with another hash than SHA-256.
type hashing struct {
	crypto.Signer
	hash crypto.Hash
}

func sign(t testing.TB, key crypto.Signer, text []byte) []byte {
	t.Helper()
	sum := sha256.Sum256(text)
	msg, opts := sum[:], crypto.SignerOpts(crypto.SHA256)
	if _, ok := key.(ed25519.PrivateKey); ok {
		msg, opts = text, crypto.Hash(0)
	}
	if k, ok := key.(hashing); ok {
		h := k.hash.New()
		h.Write(text)
		msg, opts = h.Sum(nil), k.hash
	}
	sig, err := key.Sign(rand.Reader, msg, opts)
	if err != nil {
		t.Fatal(err)
	}
	return sig
}

func payload(t testing.TB, key crypto.Signer, d digest.Digest) trust.Signature {
	doc := fmt.Appendf(nil, `{"critical":{"identity":{"docker-reference":"r.example/app"},"image":{"docker-manifest-digest":%q},"type":"cosign container image signature"},"optional":null}`, d)
	return trust.Signature{Type: trust.TypePayload, Document: doc, Detached: base64.StdEncoding.EncodeToString(sign(t, key, doc))}
}

func bundle(t testing.TB, key crypto.Signer, d digest.Digest, predicate string) trust.Signature {
	t.Helper()
	const kind = "application/vnd.in-toto+json"
	st := fmt.Appendf(nil, `{"_type":"https://in-toto.io/Statement/v1","subject":[{"digest":{"sha256":%q}}],"predicateType":%q}`, d.Encoded(), predicate)
	text := fmt.Sprintf("DSSEv1 %d %s %d %s", len(kind), kind, len(st), st)
	b, err := json.Marshal(map[string]any{"mediaType": trust.TypeBundle, "dsseEnvelope": map[string]any{
		"payload": st, "payloadType": kind, "signatures": []any{map[string]any{"sig": sign(t, key, []byte(text))}}}})
	if err != nil {
		t.Fatal(err)
	}
	return trust.Signature{Type: trust.TypeBundle, Document: b}
}

func publicKey(t testing.TB, key crypto.Signer) crypto.PublicKey {
	t.Helper()
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	k, err := trust.ParseKey(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func TestVerify(t *testing.T) {
	const signs = "https://sigstore.dev/cosign/sign/v1"
	ours, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	old, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	changed := payload(t, ours, other)
	changed.Document = []byte(strings.Replace(string(changed.Document), other.String(), image.String(), 1))
	type sigs = []trust.Signature
	for _, c := range []struct {
		name string
		sigs sigs
		want string // part of the error; empty: trusted
	}{
		{"nothing", nil, "no signature"},
		{"payload", sigs{payload(t, ours, image)}, ""},
		{"bundle", sigs{bundle(t, ours, image, signs)}, ""},
		{"ed25519 payload", sigs{payload(t, edwards, image)}, ""},
		{"ed25519 bundle", sigs{bundle(t, edwards, image, signs)}, ""},
		{"rsa", sigs{payload(t, old, image)}, ""},
		{"one of several", sigs{payload(t, theirs, image), bundle(t, ours, image, signs)}, ""},
		{"payload of another image", sigs{payload(t, ours, other)}, "another image"},
		{"bundle of another image", sigs{bundle(t, ours, other, signs)}, "another image"},
		{"payload of a stranger", sigs{payload(t, theirs, image)}, "key of the policy"},
		{"bundle of a stranger", sigs{bundle(t, theirs, image, signs)}, "key of the policy"},
		{"changed payload", sigs{changed}, "key of the policy"},
		{"a signed list of packages", sigs{bundle(t, ours, image, "https://spdx.dev/Document")}, "something else"},
		{"unknown kind", sigs{{Type: "text/plain"}}, "not known"},
	} {
		keys := []crypto.PublicKey{publicKey(t, ours), publicKey(t, edwards), publicKey(t, old)}
		err := trust.Verify(image, keys, c.sigs)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: %v, want it to be trusted", c.name, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: %v, want an error about %q", c.name, err, c.want)
		}
	}
}

func TestHashFitsTheKey(t *testing.T) {
	on := func(curve elliptic.Curve) crypto.Signer {
		key, err := ecdsa.GenerateKey(curve, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	for name, c := range map[string]struct {
		key  hashing
		good bool
	}{
		"P-384":              {hashing{on(elliptic.P384()), crypto.SHA384}, true},
		"P-384 of cosign 2":  {hashing{on(elliptic.P384()), crypto.SHA256}, true},
		"P-521":              {hashing{on(elliptic.P521()), crypto.SHA512}, true},
		"Ed25519 prehashed":  {hashing{ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), crypto.SHA512}, true},
		"P-256 with SHA-384": {hashing{on(elliptic.P256()), crypto.SHA384}, false},
	} {
		for _, s := range []trust.Signature{payload(t, c.key, image), bundle(t, c.key, image, "https://sigstore.dev/cosign/sign/v1")} {
			if err := trust.Verify(image, []crypto.PublicKey{publicKey(t, c.key)}, []trust.Signature{s}); (err == nil) != c.good {
				t.Errorf("%s, %s: %v", name, s.Type, err)
			}
		}
	}
}

func FuzzVerify(f *testing.F) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.Fatal(err)
	}
	keys := []crypto.PublicKey{publicKey(f, key)}
	good := bundle(f, key, other, "https://sigstore.dev/cosign/sign/v1")
	f.Add(good.Document, "")
	p := payload(f, key, other)
	f.Add(p.Document, p.Detached)
	f.Fuzz(func(t *testing.T, document []byte, detached string) {
		for _, kind := range []string{trust.TypeBundle, trust.TypePayload} {
			if trust.Verify(image, keys, []trust.Signature{{Type: kind, Document: document, Detached: detached}}) == nil {
				t.Errorf("%s is taken for a signature of an image that nobody signed: %q %q", kind, document, detached)
			}
		}
	})
}
