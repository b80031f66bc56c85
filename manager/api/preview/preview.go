// Package preview has the names, settings and wire types of previews: copies of a stack that sleep when idle and end by themselves.
package preview

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/cronjob"
	"skein/manager/api/route"
	"skein/manager/api/volume"
)

// Labels of the cluster.
const (
	// LabelDomain is the domain below which previews get their hosts.
	LabelDomain = "skein.preview.domain"
	// LabelAllow lists what previews may use beyond their own, as STACK:KIND:NAME with commas.
	LabelAllow = "skein.preview.allow"
)

// Kinds in LabelAllow.
const (
	Secret  = "secret"
	Config  = "config"
	Network = "network"
	Volume  = "volume"
	Path    = "path"
	Backup  = "backup"
	Host    = "host" // a service, by its key, whose options of docker run reach its node
)

// Bounds and defaults.
const (
	DefaultIdle     = 30 * time.Minute
	MinIdle         = 5 * time.Second
	DefaultLifetime = 7 * 24 * time.Hour
	MaxLifetime     = 90 * 24 * time.Hour

	maxName   = 20 // it is part of the names of services and hosts, which have 63 characters
	maxLabel  = 63
	separator = "--"
)

// States of a preview.
const (
	Awake    = "awake"
	Asleep   = "asleep"
	Removing = "removing"
	Empty    = "empty" // it has no services, as when its first deploy was refused
)

// Request makes a preview, or renews one. A zero keeps what it has, or gives a new one the default.
type Request struct {
	Idle     time.Duration `json:",omitempty"` // without a request, until it sleeps
	Lifetime time.Duration `json:",omitempty"` // from this request to its removal
}

// Preview is one as the API shows it.
type Preview struct {
	Stack    string // its own: see StackOf
	Of, Name string
	Request
	Ends    time.Time
	Author  string
	State   string
	Problem string   `json:",omitempty"` // what its removal waits for
	Hosts   []string `json:",omitempty"`
	Domain  string
	Allowed []string `json:",omitempty"` // KIND:NAME
}

// Seed asks for a volume of a preview that starts as a backup of another.
type Seed struct {
	Volume, From string
	At           time.Time `json:",omitzero"` // the newest backup that is not later
}

// CredentialChange changes which credentials of a stack its previews may have. A credential is named by where production has it:
// a variable's name, secret:NAME, config:NAME, file:PATH or command:SERVICE.
type CredentialChange struct {
	Allow  []string `json:",omitempty"`
	Revoke []string `json:",omitempty"`
}

// SharedCredential is a credential of a stack that its previews may have, with who allowed that and when.
type SharedCredential struct {
	Name   string
	Author string
	Time   time.Time
}

// Name makes the name of a preview of any text, such as a branch. Two texts get two names.
func Name(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
	name := strings.Join(words, "-")
	if name == text && len(name) <= maxName {
		return name
	}
	return withHash(name, text, maxName)
}

func withHash(readable, whole string, size int) string {
	hash := fmt.Sprintf("-%.3x", sha256.Sum256([]byte(whole)))
	return strings.TrimLeft(strings.TrimRight(readable[:min(len(readable), size-len(hash))], "-")+hash, "-")
}

// StackOf is the stack of a preview.
func StackOf(of, name string) string { return of + separator + Name(name) }

// Split is the inverse of StackOf.
func Split(stack string) (of, name string, ok bool) {
	of, name, ok = strings.CutLast(stack, separator)
	if !ok || of == "" {
		return "", "", false
	}
	return of, name, name != "" && Name(name) == name
}

// HostFor is what stands for a host of the files. It is one label below the domain, so that one wildcard serves all previews.
func (p Preview) HostFor(host string) string {
	label := strings.ReplaceAll(host, ".", "-")
	// With a dash of its own, a host could become what another becomes.
	if room := maxLabel - len(separator+p.Name); len(label) > room || strings.Contains(host, "-") {
		label = withHash(strings.ReplaceAll(label, separator, "-"), host, room)
	}
	return label + p.HostSuffix()
}

// HostSuffix ends all its hosts.
func (p Preview) HostSuffix() string { return separator + p.Name + "." + p.Domain }

// ImagePrefix begins the names of the images that are built for it.
func (p Preview) ImagePrefix() string { return strings.ToLower(p.Stack) + "_" }

// Owns reports whether a name is one for an object of its own.
func (p Preview) Owns(name string) bool { return strings.HasPrefix(name, p.Stack+"_") }

// Allows reports whether an admin lets it use something that is not its own.
func (p Preview) Allows(kind, name string) bool { return slices.Contains(p.Allowed, kind+":"+name) }

// Need is Allows with an error that names the fix.
func (p Preview) Need(kind, name string) error {
	if p.Allows(kind, name) {
		return nil
	}
	return fmt.Errorf(`a preview may not use %s %.200q: an admin allows it by adding %s:%[1]s:%.200[2]s to "skein cluster set preview.allow=LIST"`, kind, name, p.Of)
}

// Lacks reports whether no service of a preview has a label.
func Lacks(label string) bool {
	groups := []string{cronjob.Label, backup.Label, volume.LabelStandby, volume.LabelDeclared, "skein.priority"}
	return slices.ContainsFunc(groups, func(g string) bool { return strings.HasPrefix(label+".", g+".") })
}

// ParseAllow reads LabelAllow, and returns KIND:NAME by stack.
func ParseAllow(value string) (map[string][]string, error) {
	kinds, allowed := []string{Secret, Config, Network, Volume, Path, Backup, Host}, map[string][]string{}
	for item := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' }) {
		stack, what, _ := strings.Cut(strings.TrimSpace(item), ":")
		if kind, name, _ := strings.Cut(what, ":"); stack == "" || name == "" || !slices.Contains(kinds, kind) {
			return nil, errors.New("want STACK:KIND:NAME with commas, and as KIND one of " + strings.Join(kinds, ", "))
		}
		allowed[stack] = append(allowed[stack], what)
	}
	return allowed, nil
}

// CheckDomain refuses a wrong value of LabelDomain.
func CheckDomain(value string) error {
	host := strings.Repeat("x", maxLabel) + "." + value
	if routes := route.Of(map[string]string{route.Label: host}); len(routes) != 1 || routes[0].Host != host {
		return errors.New("want a domain in lower case, such as preview.example.com")
	}
	return nil
}
