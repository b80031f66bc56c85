package build

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/util/progress"

	"skein/runtime/build/client"
)

// unnamedPrefix begins the name that BuildKit gives to a result without one. It is never stored.
const unnamedPrefix = "unnamed"

// imageExporter writes results into the node's image store. BuildKit makes documents and layers, the store unpacks and names them: an image
// has its name when everything it needs is on the disk, and the name is one that `docker images`, run and FROM find.
type imageExporter struct {
	inner exporter.Exporter
	cfg   Config
}

// Resolve implements exporter.Exporter.
func (e imageExporter) Resolve(ctx context.Context, id int, attrs map[string]string) (exporter.ExporterInstance, error) {
	attrs = maps.Clone(attrs)
	if attrs == nil {
		attrs = map[string]string{}
	}
	names, err := client.Names(attrs[string(exptypes.OptKeyName)])
	if err != nil {
		return nil, err
	}
	push, err := isOn(attrs, exptypes.OptKeyPush, false)
	if err != nil {
		return nil, err
	}
	if push && names == "" {
		return nil, fmt.Errorf("%w: %w", client.ErrNameless, errdefs.ErrInvalidArgument)
	}
	keep, err := isOn(attrs, exptypes.OptKeyStore, true)
	if err != nil {
		return nil, err
	}
	credentialFiles, err := credentialFilesOf(ctx)
	if err != nil {
		return nil, err
	}
	attrs[string(exptypes.OptKeyName)] = names
	attrs[string(exptypes.OptKeyUnpack)] = "false"
	attrs[string(exptypes.OptKeyDanglingPrefix)] = unnamedPrefix
	attrs[string(exptypes.OptKeyDanglingEmptyOnly)] = "true"
	inner, err := e.inner.Resolve(ctx, id, attrs)
	if err != nil {
		return nil, err
	}
	return imageExport{inner, e.cfg, keep, credentialFiles}, nil
}

func isOn(attrs map[string]string, key exptypes.ImageExporterOptKey, byDefault bool) (bool, error) {
	v, ok := attrs[string(key)]
	if !ok {
		return byDefault, nil
	}
	if v == "" {
		return true, nil
	}
	on, err := strconv.ParseBool(v)
	if err != nil {
		return false, fmt.Errorf("output option %s=%q: want true or false: %w", key, v, errdefs.ErrInvalidArgument)
	}
	return on, nil
}

// imageExport is one result on its way into the store.
type imageExport struct {
	exporter.ExporterInstance
	cfg  Config
	keep bool

	credentialFiles []client.CredentialFile // that the image must not have
}

// Export implements exporter.ExporterInstance.
func (e imageExport) Export(ctx context.Context, src *exporter.Source, info exporter.ExportBuildInfo) (_ map[string]string, _ exporter.FinalizeFunc, _ exporter.DescriptorReference, err error) {
	out, finalize, ref, err := e.ExporterInstance.Export(ctx, src, info)
	if err != nil {
		return nil, nil, nil, err
	}

	// Names, the push and the export of the cache all come later, so nobody can get a refused image.
	if err := e.refuseCredentialFiles(ctx, src, ref.Descriptor()); err != nil {
		_ = ref.Release() // the error counts
		return nil, nil, nil, err
	}

	var names []string
	for name := range strings.SplitSeq(out[exptypes.ExporterImageNameKey], ",") {
		if name != "" && !strings.HasPrefix(name, unnamedPrefix+"@") {
			names = append(names, name)
		}
	}
	if finalize != nil {
		finalize = explainPush(finalize, names)
	}
	if !e.keep {
		return out, finalize, ref, nil
	}
	if len(names) == 0 {
		delete(out, exptypes.ExporterImageNameKey)
	}
	if e.cfg.Claim != nil {
		if err := e.cfg.Claim(ctx, ref.Descriptor(), names); err != nil {
			_ = ref.Release() // the error counts
			return nil, nil, nil, err
		}
	}
	done := progress.OneOff(ctx, "unpacking")
	id, err := e.cfg.Images.Publish(ctx, ref.Descriptor(), names...)
	if done(err) != nil {
		_ = ref.Release() // the error counts
		return nil, nil, nil, err
	}
	if e.cfg.Built != nil {
		e.cfg.Built(id.String(), names)
	}
	if e.cfg.Named != nil {
		for _, name := range names {
			e.cfg.Named(ctx, name, ref.Descriptor())
		}
	}
	out[exptypes.ExporterImageConfigDigestKey] = id.String()
	return out, finalize, ref, nil
}

// explainPush says what went wrong with a registry. BuildKit pushes under all names, one after the other, and its error has the one that failed.
func explainPush(push exporter.FinalizeFunc, names []string) exporter.FinalizeFunc {
	return func(ctx context.Context) error {
		err := push(ctx)
		for _, name := range names {
			if err != nil && strings.Contains(err.Error(), name+":") {
				return fmt.Errorf("push %s: %w", name, ofRegistry(name, err))
			}
		}
		return err
	}
}

// unnamed is the image store that BuildKit's exporter names its results in: it keeps nothing, since Publish does.
type unnamed struct{ images.Store }

// Update implements images.Store.
func (unnamed) Update(_ context.Context, i images.Image, _ ...string) (images.Image, error) {
	return i, nil
}
