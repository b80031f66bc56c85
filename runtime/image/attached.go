package image

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
)

// Attachment is a small document that a registry holds beside an image: a signature.
type Attachment = attachedDocument

// Attached reads from an image's registry the documents of some media types that belong to it: those of the tag "sha256-HEX.sig" and those that
// refer to it. ref has a digest. s is a Store that Open made.
func Attached(ctx context.Context, s Store, ref string, a *Auth, types ...string) ([]Attachment, error) {
	o, ok := s.(*store)
	if !ok {
		return nil, fmt.Errorf("image store of type %T knows no registries", s)
	}
	named, err := parseRef(ref)
	if err != nil {
		return nil, err
	}
	digested, ok := named.(reference.Digested)
	if !ok {
		return nil, kind(errdefs.ErrInvalidArgument, "image %s has no digest", ref)
	}
	ctx = o.scope(ctx)
	resolver := func(transport http.RoundTripper) remotes.Resolver {
		origin := o.web.origin(registryHost(reference.Domain(named)), a)
		origin.Client.Transport = transport
		return o.web.resolverAt(origin)
	}
	out, err := fetchAttached(ctx, o.web, resolver, named.Name(), digested.Digest(), types)
	if err != nil {
		return nil, fmt.Errorf("signatures of %s: %w", ref, explain(reference.Domain(named), err))
	}
	return out, nil
}

const (
	maxAttached      = 256     // manifests of one image that are read, and documents in them
	maxAttachedBytes = 1 << 20 // of one of them
	maxAttachedTotal = 64 << 20

	// Signed lists of packages have the same media type as signatures. cosign's annotation distinguishes them.
	annotationPredicate = "dev.sigstore.bundle.predicateType"
	predicateSign       = "https://sigstore.dev/cosign/sign/v1"
	artifactSignature   = "application/vnd.dev.cosign.artifact.sig.v1+json"
)

// attachedDocument is one of them.
type attachedDocument struct {
	Layer ocispec.Descriptor // with its annotations
	Data  []byte
}

// fetchAttached returns the documents of some media types: those of the tag "sha256-HEX.sig", and those that refer to the image. resolver makes a
// client of the registry whose requests go through a transport, which passes them on to web.
func fetchAttached(ctx context.Context, web http.RoundTripper, resolver func(http.RoundTripper) remotes.Resolver, repository string, image digest.Digest, types []string) ([]attachedDocument, error) {
	pages := &pager{RoundTripper: web}
	r := resolver(pages)
	fetcher, err := r.Fetcher(ctx, repository+"@"+image.String())
	if err != nil {
		return nil, err
	}
	var manifests []ocispec.Descriptor
	_, tagged, err := r.Resolve(ctx, repository+":"+image.Algorithm().String()+"-"+image.Encoded()+".sig")
	if err == nil {
		manifests = append(manifests, tagged)
	} else if !errdefs.IsNotFound(err) {
		return nil, err
	}
	if f, ok := fetcher.(remotes.ReferrersFetcher); ok {
		list, err := pages.referrers(ctx, f, image)
		if err != nil {
			return nil, err
		}
		var unlikely []ocispec.Descriptor // not left out: some registries list every artifact with the type of its config
		for _, m := range list {
			switch {
			case isAttestation(m.Annotations) || m.Size > maxAttachedBytes:
			case m.ArtifactType == artifactSignature || slices.Contains(types, m.ArtifactType):
				manifests = append(manifests, m)
			default:
				unlikely = append(unlikely, m)
			}
		}
		manifests = append(manifests, unlikely...)
	}
	return readAttached(ctx, fetcher, manifests[:min(len(manifests), maxAttached)], types)
}

func isAttestation(annotations map[string]string) bool {
	predicate := annotations[annotationPredicate]
	return predicate != "" && predicate != predicateSign
}

func readAttached(ctx context.Context, fetcher remotes.Fetcher, manifests []ocispec.Descriptor, types []string) (out []attachedDocument, _ error) {
	totalBytes := 0
	for _, m := range manifests {
		b, err := readAll(ctx, fetcher, m)
		if err != nil {
			return nil, err
		}
		var doc struct {
			Layers      []ocispec.Descriptor
			Annotations map[string]string
		}
		if totalBytes += len(b); json.Unmarshal(b, &doc) != nil || isAttestation(doc.Annotations) {
			continue // something else that refers to the image
		}
		for _, l := range doc.Layers {
			if !slices.Contains(types, l.MediaType) || l.Size > maxAttachedBytes || len(out) == maxAttached || totalBytes > maxAttachedTotal {
				continue
			}
			if b, err = readAll(ctx, fetcher, l); err != nil {
				return nil, err
			}
			out, totalBytes = append(out, attachedDocument{Layer: l, Data: b}), totalBytes+len(b)
		}
	}
	return out, nil
}

// readAll fetches a small document and checks that it is the one that d names.
func readAll(ctx context.Context, f remotes.Fetcher, d ocispec.Descriptor) ([]byte, error) {
	if err := d.Digest.Validate(); err != nil || d.Size > maxAttachedBytes {
		return nil, errkind.Invalid("document %.100q has %d bytes, %d are allowed", d.Digest, d.Size, maxAttachedBytes)
	}
	d.URLs, d.Data = nil, nil
	rc, err := f.Fetch(ctx, d)
	if err != nil {
		return nil, err
	}
	defer rc.Close()
	b, err := io.ReadAll(io.LimitReader(rc, maxAttachedBytes))
	if isOverlong(err) {
		return nil, errkind.DataLoss("document %s has more than its %d bytes", d.Digest, d.Size)
	}
	if err != nil {
		return nil, err
	}
	if d.Digest.Algorithm().FromBytes(b) != d.Digest {
		return nil, errkind.DataLoss("document %s does not match its digest", d.Digest)
	}
	return b, nil
}
