package certificates

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/runtime/textfile"
)

const (
	certificateBlock = "CERTIFICATE"

	maxFiles      = 10
	maxChain      = 10
	maxChainBytes = 24 << 10
	clockSkew     = 5 * time.Minute
)

// bundle is the certificates and keys of some files.
type bundle struct {
	certs []*x509.Certificate
	keys  []crypto.Signer
}

// read adds what a file holds, which is at least one certificate or key. Its errors quote no key.
//
// Package pem would skip without a word the blocks that are indented, on one line, or joined by cat without a line end.
func (b *bundle) read(data []byte) error {
	if len(data) > certificate.MaxFileBytes {
		return fmt.Errorf("it is larger than %d KiB", certificate.MaxFileBytes>>10)
	}
	if b.add(certificateBlock, data) == nil || b.add("PRIVATE KEY", data) == nil { // DER
		return nil
	}
	text := strings.NewReplacer(`\n`, "\n", `\r`, "").Replace(string(textfile.Decode(data))) // copied from JSON
	blocks := regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]{1,40})-----(.*?)-----END `).FindAllStringSubmatch(text, -1)
	if len(blocks) != strings.Count(text, "-----BEGIN ") {
		return errors.New("a PEM block has no END line: the file is cut off")
	}
	before := len(b.certs) + len(b.keys)
	for _, block := range blocks {
		kind, body := block[1], block[2]
		if strings.HasPrefix(kind, "ENCRYPTED") || strings.Contains(body, "Proc-Type:") {
			return errors.New("the key has a passphrase: remove it with: openssl pkey -in FILE")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err == nil {
			err = b.add(kind, der)
		}
		if err != nil {
			return fmt.Errorf("its %s is unusable: %w", kind, err)
		}
	}
	if len(b.certs)+len(b.keys) == before {
		return errors.New("it holds no certificate or key in PEM or DER: convert a .pfx or .p12 with: openssl pkcs12 -nodes -in FILE")
	}
	return nil
}

func (b *bundle) add(kind string, der []byte) error {
	switch {
	case kind == certificateBlock:
		cert, err := x509.ParseCertificate(der)
		if err == nil {
			b.certs = append(b.certs, cert)
		}
		return err
	case strings.HasSuffix(kind, "PRIVATE KEY"):
		key, err := parseKey(der)
		if err == nil {
			b.keys = append(b.keys, key)
		}
		return err
	case strings.HasSuffix(kind, "REQUEST"):
		return errors.New("give the certificate that the CA made from it")
	case kind == "PKCS7":
		return errors.New("convert it with: openssl pkcs7 -print_certs -in FILE")
	}
	return nil // such as EC PARAMETERS
}

// assemble finds the certificate of the key and its chain, and checks that a server can use them.
func assemble(files []certificate.File, now time.Time) (pair route.Certificate, d certificate.Details, err error) {
	if len(files) > maxFiles {
		return pair, d, fmt.Errorf("more than %d files", maxFiles)
	}
	var b bundle
	for _, f := range files {
		if err := b.read(f.Data); err != nil {
			return pair, d, fmt.Errorf("%.200q: %w", f.Name, err)
		}
	}
	chain, err := b.chain()
	if err != nil {
		return pair, d, err
	}
	leaf := chain[0]
	if err := checkLeaf(leaf, now); err != nil {
		return pair, d, err
	}
	if pair.Chain = encodeChain(chain); len(pair.Chain) > maxChainBytes {
		return pair, d, fmt.Errorf("the chain is larger than %d KiB", maxChainBytes>>10)
	}
	d = certificate.Details{
		Issuer: fmt.Sprintf("%.100s", cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String())),
		Serial: leaf.SerialNumber.Text(16), NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
	}
	for _, name := range leaf.DNSNames {
		d.Hosts = append(d.Hosts, strings.ToLower(name))
	}
	pair.Key, err = encodeKey(b.keys[0])
	return pair, d, err
}

// chain puts the certificates in the order of a TLS handshake.
func (b *bundle) chain() ([]*x509.Certificate, error) {
	switch {
	case len(b.keys) != 1:
		return nil, fmt.Errorf("the files hold %d private keys: give one", len(b.keys))
	case len(b.certs) == 0 || len(b.certs) > maxChain:
		return nil, fmt.Errorf("the files hold %d certificates: give the host's and its intermediates, %d at most", len(b.certs), maxChain)
	}
	public := b.keys[0].Public().(interface{ Equal(crypto.PublicKey) bool })
	rest := slices.Clone(b.certs)
	i := slices.IndexFunc(rest, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return nil, errors.New("the key does not belong to the certificate")
	}
	var chain []*x509.Certificate
	for i >= 0 {
		chain = append(chain, rest[i])
		rest = slices.DeleteFunc(rest, rest[i].Equal)
		i = slices.IndexFunc(rest, func(issuer *x509.Certificate) bool { // with cross-signing, one certificate has two issuers
			return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
				return bytes.Equal(c.RawIssuer, issuer.RawSubject) && issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
			})
		})
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("the certificate %.100q is not part of the chain, whose next issuer is %.100q", rest[0].Subject, chain[len(chain)-1].Issuer)
	}
	return chain, nil
}

func checkLeaf(c *x509.Certificate, now time.Time) error {
	rsaKey, _ := c.PublicKey.(*rsa.PublicKey)
	ecKey, _ := c.PublicKey.(*ecdsa.PublicKey)
	switch {
	case len(c.DNSNames) == 0:
		return errors.New("the certificate has no DNS name in subjectAltName, and clients ignore the common name")
	case !now.Before(c.NotAfter):
		return fmt.Errorf("the certificate expired at %s, and it is %s", stamp(c.NotAfter), stamp(now))
	case now.Add(clockSkew).Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s, and it is %s", stamp(c.NotBefore), stamp(now))
	case len(c.ExtKeyUsage) > 0 && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny):
		return errors.New("the certificate is not for servers: its extended key usage lacks serverAuth")
	case rsaKey != nil && (rsaKey.N.BitLen() < 2048 || rsaKey.N.BitLen() > 8192), ecKey != nil && ecKey.Curve == elliptic.P224():
		return errors.New("clients refuse a key of this size: use RSA with 2048 to 8192 bits, P-256 or P-384")
	}
	return nil
}

func encodeChain(chain []*x509.Certificate) (text []byte) {
	for _, c := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.Raw})...)
	}
	return text
}

func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return encodeKey(key)
}

func encodeKey(key crypto.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func decodeKey(text []byte) (crypto.Signer, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the stored key is no PEM")
	}
	return parseKey(block.Bytes)
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("want an RSA, ECDSA or Ed25519 key in PKCS #8, PKCS #1 or SEC 1")
}
