package spec

import (
	"fmt"

	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

// CheckPlatform compares an image with the requested platform. A mismatch is "not found", so that clients pull the right variant. Without
// a request, an image for another machine gets a warning: it runs only if the kernel has an emulator.
func CheckPlatform(ref string, img image.Image, requested string) (warnings []string, err error) {
	have, want := platforms.Normalize(img.Config.Platform), platforms.DefaultSpec()
	if have.Architecture == "" {
		have = want
	}
	if requested != "" {
		if want, err = platforms.Parse(requested); err != nil {
			return nil, errkind.Invalid("invalid platform: %v", err)
		}
	}
	switch {
	case platforms.Only(want).Match(have):
		return nil, nil
	case requested != "":
		return nil, errkind.NotFound("image with reference %s was found but its platform (%s) does not match the specified platform (%s): pull it with --platform",
			ref, platforms.Format(have), requested)
	}
	return []string{fmt.Sprintf("The requested image's platform (%s) does not match the detected host platform (%s) and no specific platform was requested",
		platforms.Format(have), platforms.Format(want))}, nil
}

// Manifest describes the variant that a container is made of, without the annotations, which an image can make large.
func Manifest(img image.Image) *ocispec.Descriptor {
	m, c := img.Manifest, img.Config
	if m.Digest == "" {
		return nil
	}
	out := &ocispec.Descriptor{MediaType: m.MediaType, Digest: m.Digest, Size: m.Size}
	if c.OS != "" && c.Architecture != "" {
		out.Platform = &ocispec.Platform{OS: c.OS, Architecture: c.Architecture, Variant: c.Variant}
	}
	return out
}
