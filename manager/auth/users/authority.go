package users

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	authorityLife = 20 * 365 * 24 * time.Hour
	clockSkew     = 24 * time.Hour // between a manager and a client
)

// ensureAuthority makes a new authority unless a client depends on the present one. Clients do not trust the cluster's root: every worker
// has a certificate under that, for an address that it named itself.
func ensureAuthority(rec *api.AccessRecord) error {
	if slices.ContainsFunc(rec.Tokens, func(t *api.UserToken) bool { return t.Proof.Kind == api.ProofCertificate }) {
		return nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "skein-api-ca"}, NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(authorityLife),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	rec.AuthorityCert, err = x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err != nil {
		return err
	}
	rec.AuthorityKey, err = x509.MarshalPKCS8PrivateKey(key)
	return err
}

// ServerCertificate issues what a manager shows to one client, for host names and addresses. That costs about as much as the handshake,
// and leaves nothing to store or renew.
func ServerCertificate(s *store.Store, names []string) (*tls.Certificate, error) {
	var rec *api.AccessRecord
	s.View(func(tx store.ReadTx) { rec = tx.Cluster().GetAccess() })
	if len(rec.GetAuthorityCert()) == 0 {
		return nil, errors.New("no user has a certificate")
	}
	authority, err := x509.ParseCertificate(rec.AuthorityCert)
	if err != nil {
		return nil, err
	}
	signer, err := x509.ParsePKCS8PrivateKey(rec.AuthorityKey)
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "skein-api"}, NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(clockSkew),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, authority, key.Public(), signer)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
