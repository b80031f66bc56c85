package registry

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/agent/statefile"
	"skein/manager/api"
	"skein/runtime/atomicfile"
	"skein/runtime/errkind"
)

const (
	tokenPrefix = "skein-registry-" // so that scanners for leaked secrets know it
	maxTokens   = 1000
	maxText     = 256
	maxFile     = 4 << 20
	tokenFormat = 1 // of a token in the file; see statefile.Decode
)

// Token lets a client into the registry. The secret itself is only in the answer to its making.
type Token struct {
	ID          string
	Secret      string `json:",omitempty"`
	SHA256      []byte `json:",omitempty"` // of the secret
	Description string `json:",omitempty"`
	ReadOnly    bool   `json:",omitempty"` // it may pull, not push or delete
	Scope       string `json:",omitempty"` // "cluster": every node takes it; "node": this one
	CreatedAt   time.Time
	ExpiresAt   *time.Time `json:",omitempty"`
}

func (t Token) good(now time.Time) bool { return t.ExpiresAt == nil || now.Before(*t.ExpiresAt) }

// public is what may be shown of a token.
func (t Token) public() Token {
	t.SHA256, t.Secret = nil, ""
	return t
}

// NewToken makes a token that nobody takes yet. A ttl of 0 means for ever.
func NewToken(description string, readOnly bool, ttl time.Duration) (Token, error) {
	if len(description) > maxText || strings.ContainsFunc(description, func(c rune) bool { return c < ' ' || c == 0x7f }) {
		return Token{}, errkind.Invalid("registry token: Description: want at most %d printable bytes", maxText)
	}
	if ttl < 0 {
		return Token{}, errkind.Invalid("registry token: TTL %v: want a time to come, as 24h, or 0 for ever", ttl)
	}
	now := time.Now().UTC()
	t := Token{ID: api.NewID(), Secret: tokenPrefix + strings.ToLower(rand.Text()), Description: description, ReadOnly: readOnly, CreatedAt: now}
	if ttl > 0 {
		t.ExpiresAt = new(now.Add(ttl))
	}
	sum := sha256.Sum256([]byte(t.Secret))
	t.SHA256 = sum[:]
	return t, nil
}

// Tokens are those that this node takes: its own, in a file that holds their digests only, and those of its cluster.
type Tokens struct {
	file string
	now  func() time.Time

	mu      sync.RWMutex
	list    []Token
	cluster []Token
}

// OpenTokens reads the tokens of a file, which need not be there.
func OpenTokens(file string) (*Tokens, error) {
	t := &Tokens{file: file, now: time.Now}
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err == nil && len(b) > maxFile {
		err = fmt.Errorf("it has %d bytes, at most %d are expected", len(b), maxFile)
	}
	if err == nil {
		err = statefile.Decode(b, tokenFormat, &t.list)
	}
	if newer, ok := errors.AsType[*statefile.NewerError](err); ok {
		newer.Path = file
		return nil, fmt.Errorf("the registry's tokens: %w", newer)
	}
	if err != nil {
		return nil, fmt.Errorf("the registry's tokens in %s cannot be read: %w: restore the file, or remove it and make new tokens", file, err)
	}
	return t, nil
}

// Check finds the good token with this secret.
func (t *Tokens) Check(secret string) (Token, bool) {
	if !strings.HasPrefix(secret, tokenPrefix) {
		return Token{}, false
	}
	sum := sha256.Sum256([]byte(secret)) // of 128 random bits: comparing digests tells nobody anything
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, list := range [][]Token{t.list, t.cluster} {
		i := slices.IndexFunc(list, func(k Token) bool { return bytes.Equal(k.SHA256, sum[:]) })
		if i >= 0 && list[i].good(t.now()) {
			return list[i].public(), true
		}
	}
	return Token{}, false
}

// SetCluster replaces the tokens of the cluster, as managers say them.
func (t *Tokens) SetCluster(list []*api.RegistryToken) {
	out := make([]Token, 0, len(list))
	for _, k := range list {
		out = append(out, FromCluster(k))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cluster = out
}

// FromCluster reads a token of the cluster.
func FromCluster(k *api.RegistryToken) Token {
	out := Token{ID: k.Id, SHA256: k.SecretSha256, Description: k.Description, ReadOnly: k.ReadOnly, CreatedAt: time.Unix(0, k.Created).UTC(), Scope: "cluster"}
	if k.Expires != 0 {
		out.ExpiresAt = new(time.Unix(0, k.Expires).UTC())
	}
	return out
}

// ForCluster is what managers keep of a token.
func (t Token) ForCluster() *api.RegistryToken {
	out := &api.RegistryToken{Id: t.ID, SecretSha256: t.SHA256, Description: t.Description, ReadOnly: t.ReadOnly, Created: t.CreatedAt.UnixNano()}
	if t.ExpiresAt != nil {
		out.Expires = t.ExpiresAt.UnixNano()
	}
	return out
}

// Add has this node take a token. Those that have expired make room.
func (t *Tokens) Add(k Token) error {
	k.Secret, k.Scope = "", "node"
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(t.list), func(o Token) bool { return !o.good(t.now()) })
	if len(list) >= maxTokens {
		return errkind.Exhausted("registry token: there are %d already: remove some with \"skein registry token rm\"", maxTokens)
	}
	return t.save(append(list, k))
}

// List shows the good tokens, the node's own first.
func (t *Tokens) List() []Token {
	t.mu.RLock()
	defer t.mu.RUnlock()
	out := make([]Token, 0, len(t.list))
	for _, k := range slices.Concat(t.list, t.cluster) {
		if k.good(t.now()) {
			out = append(out, k.public())
		}
	}
	return out
}

// Remove ends the node's own token whose ID begins with ref.
func (t *Tokens) Remove(ref string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []int
	for i, k := range t.list {
		if ref != "" && strings.HasPrefix(k.ID, ref) {
			found = append(found, i)
		}
	}
	switch len(found) {
	case 0:
		return errkind.NotFound("registry token %.80s not found: \"skein registry token ls\" lists them", ref)
	case 1:
		return t.save(slices.Delete(slices.Clone(t.list), found[0], found[0]+1))
	}
	return errkind.Invalid("registry token %s is ambiguous (%d found): give more of its id", ref, len(found))
}

// save replaces the file and the list, durably; mu is held.
func (t *Tokens) save(list []Token) error {
	type record struct {
		Format int
		Token
	}
	records := make([]record, len(list))
	for i, one := range list {
		records[i] = record{tokenFormat, one}
	}
	b, err := json.Marshal(records)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(t.file), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(t.file, b)
	}
	if err != nil {
		return fmt.Errorf("write the registry's tokens: %w", err)
	}
	t.list = list
	return nil
}
