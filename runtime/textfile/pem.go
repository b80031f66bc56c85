package textfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// LoadKeyPair is tls.LoadX509KeyPair with both files decoded.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// AddCertificates adds the certificates of a PEM file to a pool. The file must have one.
func AddCertificates(pool *x509.CertPool, path string) error {
	text, err := ReadFile(path)
	if err != nil {
		return err
	}
	if !pool.AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate in PEM", path)
	}
	return nil
}
