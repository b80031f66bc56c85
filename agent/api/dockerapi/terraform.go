// This file shows Terraform's Docker provider the image of a service as the provider has named it. Package imagetag explains why.

package dockerapi

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/imagetag"
)

// mayBeTerraform reports whether a request can be the provider's. The provider does not name itself, so it has Go's default User-Agent.
// Docker's CLI, Compose, Skein's CLI and the SDKs of other languages all send their own.
func mayBeTerraform(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Go-http-client/")
}

// tagOfTerraform returns the tag that the provider's configuration has for the image of a spec. It returns "" if the configuration has a digest,
// or if the request is from another client.
func tagOfTerraform(r *http.Request, spec swarm.ServiceSpec, creates bool) string {
	// The provider sends this header with every write, even without credentials. That tells it from most other programs in Go.
	if !mayBeTerraform(r) || r.Header.Get(registry.AuthHeader) == "" {
		return ""
	}
	tag, _, hasDigest := strings.Cut(imageOf(spec), "@")
	if !hasDigest {
		return tag
	}
	// Before it creates a service, the provider looks the tag up, and adds the digest and the platforms that it finds.
	// A digest in its configuration is looked up at the registry, which does not know an image of the cluster, so it comes without platforms.
	placement := spec.TaskTemplate.Placement
	if creates && placement != nil && len(placement.Platforms) > 0 {
		return tag
	}
	return ""
}

// rememberTag returns the spec of a write, with the label that remembers the tag if the provider has sent it.
// Fields that this version does not know stay, and a spec that does not decode is left for the managers to refuse.
func rememberTag(r *http.Request, raw []byte, creates bool) ([]byte, error) {
	var spec swarm.ServiceSpec
	if !mayBeTerraform(r) || json.Unmarshal(raw, &spec) != nil {
		return raw, nil
	}
	tag := tagOfTerraform(r, spec, creates)
	if tag == "" {
		return raw, nil
	}
	if spec.Labels == nil {
		spec.Labels = map[string]string{}
	}
	spec.Labels[imagetag.Label] = tag
	return withField(raw, "Labels", spec.Labels)
}

// showTag returns a service with the remembered tag in place of its image, and without the label, which the provider would plan to remove.
func showTag(raw []byte) ([]byte, error) {
	var service struct{ Spec json.RawMessage }
	if err := decodeObject(raw, &service, "service"); err != nil {
		return nil, err
	}
	var spec swarm.ServiceSpec
	if err := decodeObject(service.Spec, &spec, "service spec"); err != nil {
		return nil, err
	}
	tag := imagetag.Of(&spec)
	if tag == "" {
		return raw, nil
	}
	delete(spec.Labels, imagetag.Label)
	shown, err := withField(service.Spec, "Labels", spec.Labels)
	if err != nil {
		return nil, err
	}
	shown, err = withImage(shown, tag)
	if err != nil {
		return nil, err
	}
	return withField(raw, "Spec", json.RawMessage(shown))
}

// withField returns a JSON object with one field set. The other fields keep their bytes.
func withField(object []byte, name string, value any) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(object, &fields); err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	fields[name] = encoded
	return json.Marshal(fields)
}
