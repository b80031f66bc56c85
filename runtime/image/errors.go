package image

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"unicode"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

var (
	errClosed    = kind(errdefs.ErrUnavailable, "image store is closed")
	errPlainHTTP = errors.New("server gave HTTP response to HTTPS client")
	errStalled   = errors.New("no data for too long")
)

// kind makes an error of a kind of errdefs.
func kind(k error, format string, a ...any) error {
	return errkind.New(k, format, a...)
}

// diskError gives a full disk its kind, and names the directory.
func diskError(root string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return kind(errdefs.ErrResourceExhausted, "disk of %s is full: %w: free some space, or remove images that are not needed", root, err)
	}
	return err
}

// explain turns what went wrong while talking to a registry into a kind, a cause and a fix.
func explain(host string, err error) error {
	var status remoteerrors.ErrUnexpectedStatus
	var op *net.OpError
	var dns *net.DNSError
	var cert *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var limit *limitError
	var ne net.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled), errors.Is(err, errClosed):
		return err
	case isPlainHTTP(err):
		err := kind(errdefs.ErrFailedPrecondition, "registry %s speaks plain HTTP and is not declared insecure: start the daemon with --insecure-registry %s if that is meant",
			host, host)
		return reason.RegistryPlain.Mark(err)
	case errors.As(err, &cert):
		failed := kind(errdefs.ErrFailedPrecondition, "registry %s has a certificate that is not trusted: %v: put that of its CA into /etc/docker/certs.d/%s/ca.crt, or start the daemon with --insecure-registry %s",
			host, root(err), host, host)
		return reason.RegistryCA.Mark(failed)
	case errors.Is(err, docker.ErrInvalidAuthorization), statusIs(err, &status, http.StatusUnauthorized):
		cause := fmt.Sprintf("registry %s refuses access: %s", host, remoteText(err))
		failed := kind(errdefs.ErrUnauthenticated, "%s: log in with `docker login %s`, or check the name", cause, host)
		return reason.RegistryLogin.Mark(accessError{failed, cause})
	case statusIs(err, &status, http.StatusForbidden):
		failed := kind(errdefs.ErrPermissionDenied, "registry %s denies access with these credentials: %s", host, remoteText(err))
		return reason.RegistryLogin.Mark(accessError{failed, failed.Error()})
	case errors.As(err, &limit):
		err := kind(errdefs.ErrUnavailable, "registry %s limits requests: %v: wait, log in, or use a mirror", host, limit)
		return reason.RegistryLogin.Mark(err)
	case errors.Is(err, errSilent):
		return kind(errdefs.ErrUnavailable, "registry %s gives %v: is it overloaded?", host, root(err))
	case errors.Is(err, errStalled):
		return kind(errdefs.ErrUnavailable, "registry %s stopped sending: %w", host, err)
	case errors.As(err, &record):
		return kind(errdefs.ErrUnavailable, "registry %s speaks neither HTTPS nor HTTP: %v: is the port right?", host, record)
	case errors.As(err, &dns):
		return kind(errdefs.ErrUnavailable, "registry %s is unreachable: %v: is the name right, and does this machine's DNS know it?", host, dns)
	case errors.As(err, &op) && op.Op != "dial":
		return kind(errdefs.ErrUnavailable, "connection to registry %s broke: %v", host, op)
	case errors.As(err, &op):
		return kind(errdefs.ErrUnavailable, "registry %s is unreachable: %v: is it running, and is the address right?", host, op)
	case errdefs.IsNotFound(err):
		return reason.ImageMissing.Mark(kind(errdefs.ErrNotFound, "not found in registry %s: check the name and tag", host))
	case errors.As(err, &ne) && ne.Timeout():
		return kind(errdefs.ErrUnavailable, "registry %s does not answer in time: %v: is it overloaded?", host, root(err))
	case temporary(err):
		return kind(errdefs.ErrUnavailable, "registry %s answers badly: %s", host, remoteText(err))
	case errors.As(err, &status):
		return kind(errdefs.ErrInvalidArgument, "registry %s refuses: %s", host, remoteText(err))
	}
	return err
}

// explainResolve is explain for the first request about an image. It marks the failures that hold for the registry's other images too.
func explainResolve(host string, err error) error {
	explained := explain(host, err)

	network, isNetwork := errors.AsType[net.Error](err)
	if errors.Is(err, errSilent) || isNetwork && network.Timeout() {
		return kind(errSilent, "%w", explained)
	}

	// A token server responds with 401 to a wrong credential. For a repository that is denied, it gives a token without access, or 403.
	var status remoteerrors.ErrUnexpectedStatus
	if statusIs(err, &status, http.StatusUnauthorized) {
		address, _, _ := strings.Cut(status.RequestURL, "?")
		if !isManifestPath(address) && !isBlobPath(address) {
			return loginError{explained}
		}
	}
	return explained
}

// accessError is a registry's 401 or 403. Its text is for a user whose own login would be sent.
type accessError struct {
	error
	cause string
}

func (e accessError) Unwrap() error { return e.error }

// WithoutAdvice lets agent/images/credential advise the cluster's login instead.
func (e accessError) WithoutAdvice() string { return e.cause }

// loginError is the refusal of a credential itself, whatever the repository.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

// RefusesLogin is how agent/images/credential, which knows no store, recognises the error.
func (loginError) RefusesLogin() {}

// Explain says of an error from the network which registry it was, the cause, and what to do.
func Explain(registry string, err error) error { return explain(registry, err) }

// pullError is the error of Pull. That of a refusal stays an accessError as a whole, since Docker's sentence is advice too.
func pullError(named reference.Named, a *Auth, err error) error {
	failed := wrap("pull", familiar(named.String()), denied(named, a, err))
	if refusal, isRefusal := errors.AsType[accessError](err); isRefusal {
		return accessError{failed, strings.Replace(err.Error(), refusal.Error(), refusal.cause, 1)}
	}
	return failed
}

// denied is a refused pull as docker's clients know it. Registries do not say whether a private repository exists.
func denied(named reference.Named, a *Auth, err error) error {
	if !errdefs.IsUnauthorized(err) && !errdefs.IsPermissionDenied(err) {
		return err
	}
	as := ""
	if a != nil && a.Username != "" {
		as = fmt.Sprintf("; it was asked as user %q", a.Username)
	}
	return kind(errdefs.ErrNotFound, "pull access denied for %s, repository does not exist or may require 'docker login': %w%s", reference.FamiliarName(named), err, as)
}

// remoteText is what a registry says is wrong, or else the innermost message. It is another machine's text, bounded and without control
// characters, which could do things to a terminal.
func remoteText(err error) string {
	var status remoteerrors.ErrUnexpectedStatus
	text := ""
	if errors.As(err, &status) {
		text = status.Status
		var said struct {
			Errors  []struct{ Code, Message string }
			Details string
		}
		if json.Unmarshal(status.Body, &said) == nil {
			if len(said.Errors) > 0 {
				text = strings.ToLower(said.Errors[0].Code) + ": " + said.Errors[0].Message
			} else if said.Details != "" {
				text = said.Details
			}
		}
	} else {
		text = root(err).Error()
	}
	var out strings.Builder
	for _, r := range text[:min(len(text), maxRemoteText)] {
		if unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return out.String()
}

// maxRemoteText is enough for a sentence with a link.
const maxRemoteText = 500

func isPlainHTTP(err error) bool {
	return errors.Is(err, errPlainHTTP) || strings.Contains(err.Error(), errPlainHTTP.Error())
}

func statusIs(err error, status *remoteerrors.ErrUnexpectedStatus, code int) bool {
	return errors.As(err, status) && status.StatusCode == code
}

// root shows the innermost message only: the outer ones are containerd's way to it.
func root(err error) error {
	for {
		in := errors.Unwrap(err)
		if in == nil {
			return err
		}
		err = in
	}
}

// temporary tells whether the same request may succeed a moment later.
func temporary(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	if status, ok := errors.AsType[remoteerrors.ErrUnexpectedStatus](err); ok {
		return status.StatusCode >= 500 || status.StatusCode == http.StatusTooManyRequests || status.StatusCode == http.StatusRequestTimeout
	}
	// Timeouts are not among these: the client below has made several attempts already.
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op != "dial" && !op.Timeout() {
		return true // a connection that was there broke
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE),
		errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, errStalled):
		return true
	}
	return false
}

// wrap prefixes err with the operation and the image, once.
func wrap(op, ref string, err error) error {
	return fmt.Errorf("%s %s: %w", op, ref, err)
}
