package api

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"strings"

	"github.com/distribution/reference"

	"skein/runtime/errkind"
)

// Bounds of a policy.
const (
	maxImageRules  = 100
	maxImagePolicy = 256 << 10 // bytes of its JSON
)

// FromCluster is the name, among a rule's registries, of what people built, loaded, tagged or pushed on the cluster's managers.
const FromCluster = "cluster"

// ImagePolicy says which images services may run. The first rule whose pattern fits an image holds for it; an image that none fits may run.
type ImagePolicy struct {
	Rules []ImageRule
}

// ImageRule is one rule of a policy.
type ImageRule struct {
	// Images is a pattern for names without tag, "registry.example/shop/*"; "*" stands for any text, "/" included.
	Images string
	// Registries are the hosts that such images may be from, FromCluster among them; none: any host, but not FromCluster.
	Registries []string `json:",omitempty"`
	// Keys are public keys in PEM; an image from a registry must be signed with one of them. None: it need not be.
	Keys []string `json:",omitempty"`
}

// ParseImagePolicy reads and checks a policy. Empty text is one without rules.
func ParseImagePolicy(b []byte) (*ImagePolicy, error) {
	p := &ImagePolicy{}
	if len(bytes.TrimSpace(b)) == 0 {
		return p, nil
	}
	bad := func(format string, args ...any) (*ImagePolicy, error) {
		return nil, errkind.Invalid("image policy: "+format, args...)
	}
	if len(b) > maxImagePolicy {
		return bad("%d bytes are more than the limit of %d", len(b), maxImagePolicy)
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(p); err != nil {
		return bad("%v: want {\"Rules\": [{\"Images\": \"registry.example/*\", \"Registries\": […], \"Keys\": […]}]}", err)
	}
	if len(p.Rules) > maxImageRules {
		return bad("%d rules are more than the limit of %d", len(p.Rules), maxImageRules)
	}
	for i, r := range p.Rules {
		if r.Images == "" {
			return bad("rule %d has no pattern: \"*\" in \"Images\" stands for all images", i+1)
		}
		for _, k := range r.Keys {
			block, _ := pem.Decode([]byte(k))
			if block == nil {
				return bad("rule %d (%s): a key is not in PEM: put the content of cosign.pub there, its line ends as \\n", i+1, r.Images)
			}
			if _, err := x509.ParsePKIXPublicKey(block.Bytes); err != nil {
				return bad("rule %d (%s): a key cannot be read: %v", i+1, r.Images, err)
			}
		}
	}
	return p, nil
}

// Rule returns the rule that holds for an image, nil if none does.
func (p *ImagePolicy) Rule(image reference.Named) *ImageRule {
	for i, r := range p.Rules {
		if matchesText(r.Images, image.Name()) || matchesText(r.Images, reference.FamiliarName(image)) {
			return &p.Rules[i]
		}
	}
	return nil
}

// matchesText reports whether text is a pattern's, in which "*" stands for any text.
func matchesText(pattern, text string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return pattern == text
	}
	rest, ok := strings.CutPrefix(text, parts[0])
	if !ok {
		return false
	}
	last := parts[len(parts)-1]
	for _, part := range parts[1 : len(parts)-1] {
		i := strings.Index(rest, part)
		if i < 0 {
			return false
		}
		rest = rest[i+len(part):]
	}
	return strings.HasSuffix(rest, last)
}
