// This file searches a result for the credential files that its client has described. Only the result can tell: Next.js, for one, copies
// .env into the folder that the last stage takes.

package build

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"skein/runtime/build/client"
	"skein/runtime/errkind"
	"skein/runtime/layer"
)

// credentialFilesOf returns the files that the call of a build wants kept out of its image.
func credentialFilesOf(ctx context.Context) (files []client.CredentialFile, _ error) {
	for _, text := range metadata.ValueFromIncomingContext(ctx, client.CredentialFilesKey) {
		if err := json.Unmarshal([]byte(text), &files); err != nil {
			return nil, errkind.Invalid("read the list of credential files: %w", err)
		}
	}
	return files, nil
}

// refuseCredentialFiles returns an error if a layer that the build has added to its base has one of the files.
func (e imageExport) refuseCredentialFiles(ctx context.Context, src *exporter.Source, image ocispec.Descriptor) error {
	if len(e.credentialFiles) == 0 {
		return nil
	}

	search := credentialSearch{blobs: e.cfg.Images.Content, files: slices.Clone(e.credentialFiles)}
	if err := search.run(e.cfg.Images.Context(ctx), src, image); err != nil {
		return fmt.Errorf("search the image for credential files: %w", err)
	}
	found := slices.DeleteFunc(search.files, func(file client.CredentialFile) bool { return file.InImage == "" })
	if len(found) == 0 {
		return nil
	}

	text, err := json.Marshal(found)
	if err != nil {
		return err
	}

	// BuildKit's progress has just said "naming to", though only Publish gives names.
	refusal, err := status.New(codes.FailedPrecondition, "the image has credentials, so it is dropped and gets no name").WithDetails(wrapperspb.Bytes(text))
	if err != nil {
		return err
	}
	return statusError{refusal}
}

// statusError is a gRPC status that a build's progress shows without gRPC's own words.
type statusError struct{ status *status.Status }

func (e statusError) Error() string { return e.status.Message() }

// GRPCStatus lets the details reach the client.
func (e statusError) GRPCStatus() *status.Status { return e.status }

// credentialSearch fills in where an image has each of some files.
type credentialSearch struct {
	blobs      content.Provider
	files      []client.CredentialFile
	baseLayers []digest.Digest // uncompressed, of all platforms
}

func (s *credentialSearch) run(ctx context.Context, src *exporter.Source, image ocispec.Descriptor) error {
	for key, text := range src.Metadata {
		if !strings.HasPrefix(key, exptypes.ExporterImageBaseConfigKey) {
			continue
		}
		var base ocispec.Image
		if err := json.Unmarshal(text, &base); err != nil {
			return err
		}
		s.baseLayers = append(s.baseLayers, base.RootFS.DiffIDs...)
	}

	visit := func(ctx context.Context, d ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		if images.IsManifestType(d.MediaType) {
			return nil, s.searchVariant(ctx, d)
		}
		return images.Children(ctx, s.blobs, d)
	}
	return images.Walk(ctx, images.HandlerFunc(visit), image)
}

// searchVariant reads each layer by itself, since a file that a later layer deletes can still be taken from the image.
func (s *credentialSearch) searchVariant(ctx context.Context, d ocispec.Descriptor) error {
	manifest, err := images.Manifest(ctx, s.blobs, d, nil)
	if err != nil {
		return err
	}
	diffIDs, err := images.RootFS(ctx, s.blobs, manifest.Config)
	if err != nil {
		return err
	}

	for i, blob := range manifest.Layers {
		isOfBase := i < len(diffIDs) && slices.Contains(s.baseLayers, diffIDs[i])
		if isOfBase || !images.IsLayerType(blob.MediaType) { // An attestation has documents in place of layers.
			continue
		}
		if err := s.searchLayer(ctx, blob); err != nil {
			return fmt.Errorf("layer %s: %w", blob.Digest, err)
		}
	}
	return nil
}

func (s *credentialSearch) searchLayer(ctx context.Context, d ocispec.Descriptor) error {
	blob, err := s.blobs.ReaderAt(ctx, d)
	if err != nil {
		return err
	}
	defer blob.Close()
	plain, err := layer.Decompress(content.NewReader(blob))
	if err != nil {
		return err
	}
	defer plain.Close()

	archive := tar.NewReader(plain)
	for ctx.Err() == nil {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := s.compare(entry, archive); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// compare notes an entry of a layer as the place of each file that has its content.
func (s *credentialSearch) compare(entry *tar.Header, body io.Reader) error {
	hasSize := func(file client.CredentialFile) bool { return file.Size == entry.Size }
	if entry.Typeflag != tar.TypeReg || !slices.ContainsFunc(s.files, hasSize) {
		return nil
	}
	sum, err := digest.FromReader(body)
	if err != nil {
		return err
	}

	for i, file := range s.files {
		// Several files may have one content, as .env and a copy of it for staging do. So the place with the same name wins.
		hasSameName := path.Base(entry.Name) == path.Base(file.Name)
		isRenamed := file.InImage == "" && !mayMatchByChance(entry)
		if file.Digest == sum && (hasSameName || isRenamed) {
			s.files[i].InImage = path.Join("/", entry.Name)
		}
	}
	return nil
}

// minRenamedSize is the size from which two files do not have the same content by chance, as two that say "app" do.
const minRenamedSize = 16

// mayMatchByChance reports whether an entry can have the content of a credential file without being a copy of it. An unedited .env
// is a copy of its template.
func mayMatchByChance(entry *tar.Header) bool {
	isTemplate := slices.Contains([]string{".example", ".sample", ".dist", ".template"}, path.Ext(entry.Name))
	return isTemplate || entry.Size < minRenamedSize
}
