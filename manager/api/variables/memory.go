package variables

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/project"
)

// This file has the rule by which a deploy changes only the credentials that its author has changed.
//
// An owner's rotation and a colleague's .env for development look alike: both differ from what is deployed. So a stack remembers what
// each source had while that was deployed. With A, B and C as values of one key:
//
//	deployed  the source had  it has now  verdict
//	A         A               B           Changed: its owner has rotated the key
//	B         A               A           Outdated: somebody else has rotated it
//	A         nothing         C           Foreign: a file for development, or a leftover in the shell

const (
	// maxDigests is how many values of one name are remembered for each source.
	maxDigests = 8
	// maxSources lets a team's laptops outlast the runners of a CI that does not set CI, and changes its folder now and then.
	maxSources = 64
	// MaxRememberedNames bounds the values of one deploy that are remembered.
	MaxRememberedNames = 1000
	// maxTotalDigests keeps the memory below 500 KB. It is stored with each deploy.
	maxTotalDigests = 8000
)

// Memory is a project.ValueMemory as one user sees it.
type Memory struct {
	project.ValueMemory
	// Stack salts the digests.
	Stack string
	// User is that of the caller's sources.
	User string
}

// Offer is a value that a deploy has.
type Offer struct {
	Named
	Text string
	// Sources has the ids of those that have the value. A file comes before the shell, which direnv only fills from it.
	Sources     []string
	IsCommitted bool
}

// Verdict says what an Offer means for a deployed credential.
type Verdict int

// Unchanged and Changed are applied, Outdated is not, and the others need consent.
const (
	// Unchanged is the deployed value.
	Unchanged Verdict = iota
	// Changed is an edit of a source that has had the credential.
	Changed
	// Outdated is the last value of its source, which somebody has replaced.
	Outdated
	// Emptied is no value at all.
	Emptied
	// Committed is a value that everybody with the repository can read, as a fresh clone has it.
	Committed
	// Copied is a value that was copied from another source and has been replaced before this one deployed it.
	Copied
	// Foreign comes from a source that has never had the credential.
	Foreign
)

// Describe says what a credential would do under a verdict that needs consent. source names the file or the shell.
func (v Verdict) Describe(source string) string {
	switch v {
	case Emptied:
		return "lose its deployed value, because it is empty in " + source
	case Committed:
		return "get the committed value of " + source + ", which everybody with the repository can read"
	case Copied:
		return "get a value from " + source + " that was deployed before, and has been replaced since"
	}
	return "get another value from " + source + ", from which it has never been deployed"
}

// Judge compares an offer with the deployed value of its name, which Protects.
func (m Memory) Judge(offer Offer, deployed string) Verdict {
	offered := m.digest(offer.Named, offer.Text)
	had := m.digestsOf(offer)

	switch {
	case offer.Text == deployed:
		return Unchanged
	case len(had) > 0 && had[0] == offered:
		return Outdated
	case strings.TrimSpace(offer.Text) == "": // echo "$UNSET" >file writes a line end.
		return Emptied
	case offer.IsCommitted:
		return Committed
	case len(had) == 0:
		return Foreign
	}

	// Ann pastes the key that CI has rotated to, and deploys only after CI's next rotation. Her file has changed, but she has chosen nothing.
	isBehind := had[0] != m.digest(offer.Named, deployed)
	if isBehind && !slices.Contains(had, offered) && m.anySourceHad(offer.Named, offered) {
		return Copied
	}
	return Changed
}

// Protects reports whether a deployed value is worth guarding. One that is committed is the project's default, and no secret of a stack.
func (m Memory) Protects(name Named, deployed string) bool {
	return !IsAbsent(deployed) && !slices.Contains(m.Committed[name.String()], m.digest(name, deployed))
}

// LastHad reports whether a value is the last one that a source of the user has deployed under a name.
func (m Memory) LastHad(source string, name Named, text string) bool {
	had := m.digestsOf(Offer{Named: name, Sources: []string{source}})
	return len(had) > 0 && had[0] == m.digest(name, text)
}

// IsLastOfAnySource reports whether a value is the last one that any source, of any user, has deployed under a name.
func (m Memory) IsLastOfAnySource(name Named, text string) bool {
	digest := m.digest(name, text)
	for _, source := range m.Sources {
		if had := source.Digests[name.String()]; len(had) > 0 && had[0] == digest {
			return true
		}
	}
	return false
}

// digestsOf returns what the first of an offer's sources has had that knows its name.
func (m Memory) digestsOf(offer Offer) []string {
	for _, id := range offer.Sources {
		if i := m.indexOf(id); i >= 0 && len(m.Sources[i].Digests[offer.String()]) > 0 {
			return m.Sources[i].Digests[offer.String()]
		}
	}
	return nil
}

func (m Memory) indexOf(id string) int {
	return slices.IndexFunc(m.Sources, func(s project.RememberedSource) bool { return s.User == m.User && s.ID == id })
}

func (m Memory) anySourceHad(name Named, digest string) bool {
	for _, source := range m.Sources {
		if slices.Contains(source.Digests[name.String()], digest) {
			return true
		}
	}
	return false
}

func (m Memory) digest(name Named, text string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(m.Stack+"\x00"+name.String()+"\x00"+text)))
}

// After returns the memory as it is when the offers are deployed. It does not change m.
func (m Memory) After(deployed []Offer) project.ValueMemory {
	bySource := map[string]map[string]string{}
	committed := map[string]string{}
	for _, offer := range deployed {
		digest := m.digest(offer.Named, offer.Text)
		for _, id := range offer.Sources {
			if bySource[id] == nil {
				bySource[id] = map[string]string{}
			}
			bySource[id][offer.String()] = digest
		}
		if offer.IsCommitted {
			committed[offer.String()] = digest
		}
	}

	after := project.ValueMemory{Committed: withNewest(m.Committed, committed)}
	for _, id := range slices.Sorted(maps.Keys(bySource)) {
		var before map[string][]string
		if i := m.indexOf(id); i >= 0 {
			before = m.Sources[i].Digests
		}
		after.Sources = append(after.Sources, project.RememberedSource{User: m.User, ID: id, Digests: withNewest(before, bySource[id])})
	}
	for _, source := range m.Sources {
		if source.User != m.User || bySource[source.ID] == nil {
			after.Sources = append(after.Sources, source)
		}
	}

	after.Sources = withinBounds(after.Sources)
	return after
}

// withNewest puts a digest in front of the earlier ones of its name. A name without a new one stays while there is room: its source
// may be outdated, or its service behind a profile.
func withNewest(before map[string][]string, newest map[string]string) map[string][]string {
	after := map[string][]string{}
	for name, digest := range newest {
		earlier := slices.DeleteFunc(slices.Clone(before[name]), func(d string) bool { return d == digest })
		after[name] = append([]string{digest}, earlier[:min(len(earlier), maxDigests-1)]...)
	}

	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] == nil && len(after) < MaxRememberedNames {
			after[name] = before[name]
		}
	}
	return after
}

// withinBounds forgets the sources that have not deployed for the longest time. Their next change is then asked about.
func withinBounds(sources []project.RememberedSource) []project.RememberedSource {
	total := 0
	for i, source := range sources {
		for _, digests := range source.Digests {
			total += len(digests)
		}
		if i == maxSources || total > maxTotalDigests {
			return sources[:i]
		}
	}
	return sources
}

// ForCaller returns the memory for a project.Record. It does not say whose the other sources are.
func (m Memory) ForCaller() project.ValueMemory {
	shown := project.ValueMemory{Committed: m.Committed}
	for _, source := range m.Sources {
		if source.User == m.User {
			source.User = ""
		} else {
			source.User = "other"
		}
		shown.Sources = append(shown.Sources, source)
	}
	return shown
}

// OffersOf returns the values that a supply names, as a request has them. One that the request lacks is left out.
func OffersOf(supply project.Supply, p *project.Project) (offers []Offer) {
	environments := map[string]map[string]string{}
	for _, service := range p.Services {
		environments[service.Spec.Name] = EnvironmentOf(&service.Spec)
	}
	contents := map[string]string{}
	for _, secret := range p.Secrets {
		contents[secret.Name] = string(secret.Data)
	}

	indexes := map[Named]int{}
	for _, group := range supply.Values {
		var texts map[string]string
		switch {
		case group.Kind == project.KindEnvFileKey:
			texts = environments[group.Service]
		case group.Kind == project.KindSecretFile:
			texts = contents
		case p.Source != nil:
			texts = p.Source.Values
		}

		for _, name := range group.Names {
			text, hasValue := texts[name]
			if !hasValue {
				continue
			}

			named := Named{Kind: group.Kind, Name: name, File: group.File}
			if _, isListed := indexes[named]; !isListed {
				indexes[named] = len(offers)
				offers = append(offers, Offer{Named: named, Text: text})
			}
			offer := &offers[indexes[named]]
			offer.Sources = append(offer.Sources, group.Source)
			offer.IsCommitted = offer.IsCommitted || slices.Contains(group.Committed, name)
		}
	}
	return offers
}
