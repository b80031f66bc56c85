// Package trust verifies signatures of images in cosign's two formats: the payload with a detached signature of tags that end in ".sig", and
// the bundle that refers to the image. A key proves who signed, not when. It reads no registry and decides on no policy: callers bring the
// documents and the keys. Who uses it: agent/images/share, for images of services under a trust policy.
package trust

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"
)

// Media types of what a registry holds beside an image.
const (
	TypePayload = "application/vnd.dev.cosign.simplesigning.v1+json"
	TypeBundle  = "application/vnd.dev.sigstore.bundle.v0.3+json"

	// AnnotationSignature is where a payload's descriptor has its signature.
	AnnotationSignature = "dev.cosignproject.cosign/signature"
)

const (
	typeStatement = "application/vnd.in-toto+json"
	predicateSign = "https://sigstore.dev/cosign/sign/v1"
)

// Signature is one document that claims to sign an image.
type Signature struct {
	Type     string // one of the media types above
	Document []byte
	Detached string // base64, of a payload
}

// errNoMatch says that a signature is of another key.
var errNoMatch = errors.New("it was not made with a key of the policy (keyless signatures are not supported)")

// ParseKey reads a public key in PEM, as cosign.pub has it: ECDSA, Ed25519 or RSA.
func ParseKey(text string) (crypto.PublicKey, error) {
	block, rest := pem.Decode([]byte(text))
	if block == nil || len(bytes.TrimSpace(rest)) > 0 {
		return nil, errors.New("want one public key in PEM: the content of cosign.pub")
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s is no public key that can be read: %w", block.Type, err)
	}
	switch key.(type) {
	case *ecdsa.PublicKey, ed25519.PublicKey, *rsa.PublicKey:
		return key, nil
	}
	return nil, fmt.Errorf("keys of type %T are not supported: use ECDSA, Ed25519 or RSA", key)
}

// Verify returns nil if one of the signatures is of the image and made with one of the keys. Else its error says what is wrong with the
// signatures that there are.
func Verify(image digest.Digest, keys []crypto.PublicKey, signatures []Signature) error {
	if len(signatures) == 0 {
		return errors.New("it has no signature")
	}
	var errs []error
	for _, s := range signatures {
		err := s.verify(image, keys)
		if err == nil {
			return nil
		}
		if !slices.Contains(errs, err) { // errNoMatch once
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (s Signature) verify(image digest.Digest, keys []crypto.PublicKey) error {
	switch s.Type {
	case TypePayload:
		return s.verifyPayload(image, keys)
	case TypeBundle:
		return s.verifyBundle(image, keys)
	}
	return fmt.Errorf("signature of type %.100q is not known", s.Type)
}

// verifyPayload checks the old format.
func (s Signature) verifyPayload(image digest.Digest, keys []crypto.PublicKey) error {
	sig, err := base64.StdEncoding.DecodeString(s.Detached)
	if err != nil {
		return fmt.Errorf("signature is not base64: %w", err)
	}
	if !signed(keys, s.Document, sig) {
		return errNoMatch
	}
	var p struct {
		Critical struct {
			Image struct {
				Digest digest.Digest `json:"docker-manifest-digest"`
			} `json:"image"`
			Type string `json:"type"`
		} `json:"critical"`
	}
	if err := json.Unmarshal(s.Document, &p); err != nil {
		return fmt.Errorf("signed payload cannot be read: %w", err)
	}
	if p.Critical.Image.Digest != image {
		return fmt.Errorf("signature is of another image, %.100s", p.Critical.Image.Digest)
	}
	return nil
}

// verifyBundle checks the new format: an envelope around a statement whose subject is the image.
func (s Signature) verifyBundle(image digest.Digest, keys []crypto.PublicKey) error {
	var b struct {
		Envelope struct {
			Payload     []byte `json:"payload"`
			PayloadType string `json:"payloadType"`
			Signatures  []struct {
				Sig []byte `json:"sig"`
			} `json:"signatures"`
		} `json:"dsseEnvelope"`
	}
	if err := json.Unmarshal(s.Document, &b); err != nil {
		return fmt.Errorf("signature bundle cannot be read: %w", err)
	}
	e := b.Envelope
	if e.PayloadType != typeStatement || len(e.Signatures) != 1 {
		return errors.New("signature bundle holds no signed statement")
	}
	// What is signed names the lengths of its parts, so that they cannot run into each other.
	text := fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(e.PayloadType), e.PayloadType, len(e.Payload), e.Payload)
	if !signed(keys, text, e.Signatures[0].Sig) {
		return errNoMatch
	}
	var st struct {
		Subject []struct {
			Digest map[string]string `json:"digest"`
		} `json:"subject"`
		PredicateType string `json:"predicateType"`
	}
	if err := json.Unmarshal(e.Payload, &st); err != nil {
		return fmt.Errorf("signed statement cannot be read: %w", err)
	}
	if st.PredicateType != predicateSign {
		return fmt.Errorf("signed statement is about something else than the image as such: %.100s", st.PredicateType)
	}
	for _, sub := range st.Subject {
		if hex := sub.Digest[image.Algorithm().String()]; hex != "" && hex == image.Encoded() {
			return nil
		}
	}
	return errors.New("signature is of another image")
}

// signed reports whether one of the keys made the signature of text. cosign 2 hashes with SHA-256 on every curve; cosign 3 takes the hash that
// fits the curve, and the prehashed form of Ed25519.
func signed(keys []crypto.PublicKey, text, sig []byte) bool {
	sum, sum384, sum512 := sha256.Sum256(text), sha512.Sum384(text), sha512.Sum512(text)
	for _, k := range keys {
		switch k := k.(type) {
		case *ecdsa.PublicKey:
			fitting := map[int][]byte{384: sum384[:], 521: sum512[:]}[k.Params().BitSize]
			if ecdsa.VerifyASN1(k, sum[:], sig) || fitting != nil && ecdsa.VerifyASN1(k, fitting, sig) {
				return true
			}
		case ed25519.PublicKey:
			if ed25519.Verify(k, text, sig) || ed25519.VerifyWithOptions(k, sum512[:], sig, &ed25519.Options{Hash: crypto.SHA512}) == nil {
				return true
			}
		case *rsa.PublicKey:
			if rsa.VerifyPKCS1v15(k, crypto.SHA256, sum[:], sig) == nil {
				return true
			}
		}
	}
	return false
}
