package certificates

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"skein/manager/api/certificate"
)

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func makeChain(change func(*x509.Certificate)) (leaf, issuer, key string) {
	caKey, keyText := must(decodeKey(must(newKey()))), must(newKey())
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, IsCA: true, BasicConstraintsValid: true}
	c := &x509.Certificate{DNSNames: []string{"*.Example.test"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 1)}
	if change != nil {
		change(c)
	}
	return block(certificateBlock, must(x509.CreateCertificate(rand.Reader, c, ca, must(decodeKey(keyText)).Public(), caKey))),
		block(certificateBlock, must(x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey))), string(keyText)
}

func files(texts ...string) (list []certificate.File) {
	for _, text := range texts {
		list = append(list, certificate.File{Name: "file", Data: []byte(text)})
	}
	return list
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	leaf, issuer, key := makeChain(nil)
	all := leaf + issuer + key
	der := func(text string) string { b, _ := pem.Decode([]byte(text)); return string(b.Bytes) }
	sec1 := must(x509.MarshalECPrivateKey(must(decodeKey([]byte(key))).(*ecdsa.PrivateKey)))
	for name, list := range map[string][]certificate.File{
		"reversed":     files(key, issuer+leaf),
		"leaf twice":   files(leaf, all),
		"BOM and CRLF": files("\ufeff" + strings.ReplaceAll(all, "\n", "\r\n")),
		"UTF-16":       files(must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(all))),
		"indented":     files("Bag Attributes\n  " + strings.ReplaceAll(all, "\n", "\n  ")),
		"one line":     files(strings.ReplaceAll(all, "\n", "")),
		"from JSON":    files(strings.ReplaceAll(all, "\n", `\n`)),
		"DER":          files(der(leaf), der(issuer), der(key)),
		"SEC 1":        files(leaf+issuer, block("EC PARAMETERS", []byte{6})+block("EC PRIVATE KEY", sec1)),
	} {
		if pair, d, err := assemble(list, time.Now()); err != nil || string(pair.Chain)+string(pair.Key) != all || d.Hosts[0] != "*.example.test" {
			t.Errorf("%s: %+v, %v", name, d, err)
		}
	}
}

func TestUnusableFiles(t *testing.T) {
	leaf, _, key := makeChain(nil)
	_, otherIssuer, otherKey := makeChain(nil)
	for want, list := range map[string][]certificate.File{
		"0 private keys":        files(leaf),
		"0 certificates":        files(key),
		"does not belong":       files(leaf, otherKey),
		"not part of the chain": files(leaf, otherIssuer, key),
		"cut off":               files(leaf[:200] + key),
		"passphrase":            files(leaf, block("ENCRYPTED PRIVATE KEY", nil)),
		"that the CA made":      files(block("CERTIFICATE REQUEST", nil), key),
		"holds no certificate":  files(must(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(leaf + key))),
		"openssl pkcs12":        files("\x30\x82\x01"),
		"larger than 64 KiB":    files(strings.Repeat(leaf, 1000)),
		"subjectAltName":        files(makeChain(func(c *x509.Certificate) { c.DNSNames = nil })),
		"expired at":            files(makeChain(func(c *x509.Certificate) { c.NotAfter = c.NotBefore })),
		"not valid before":      files(makeChain(func(c *x509.Certificate) { c.NotBefore = c.NotAfter })),
		"serverAuth":            files(makeChain(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} })),
	} {
		_, _, err := assemble(list, time.Now())
		wantError(t, err, want)
	}
}

// FuzzAssemble checks that a server can load whatever is accepted.
func FuzzAssemble(f *testing.F) {
	leaf, issuer, key := makeChain(nil)
	f.Add(leaf+issuer, key)
	f.Fuzz(func(t *testing.T, a, b string) {
		if pair, _, err := assemble(files(a, b), time.Now()); err == nil {
			if _, err := tls.X509KeyPair(pair.Chain, pair.Key); err != nil {
				t.Error(err)
			}
		}
	})
}
