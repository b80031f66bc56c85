package route

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"skein/runtime/textfile"
)

const off = "off"

// The costs of bcrypt that a hash may have. Each step doubles the time of a check, which nodes spend on strangers too.
const (
	minCost = 4
	maxCost = 12
)

// Gate keeps clients from a route, and from the routes below it that say nothing else.
type Gate struct {
	Users       map[string]string `json:",omitempty"` // bcrypt hashes, by name
	Allow       []netip.Prefix    `json:",omitempty"`
	PasswordOff bool              `json:",omitempty"` // the password of a route above does not apply
	AllowOff    bool              `json:",omitempty"`
}

// Gated reports whether the route has a password or a list of addresses of its own.
func (g Gate) Gated() bool { return len(g.Users)+len(g.Allow) > 0 }

// IsPassword reports whether a label holds hashes of passwords.
func IsPassword(key string) bool {
	_, option := SplitLabel(key)
	return IsLabel(key) && option == "password"
}

// IsGate reports whether a label is a password or a list of addresses.
func IsGate(key string) bool {
	_, option := SplitLabel(key)
	return IsPassword(key) || IsLabel(key) && option == "allow"
}

// CheckUser refuses a name that cannot stand in the option password.
func CheckUser(name string) error {
	odd := func(c rune) bool { return unicode.IsSpace(c) || !unicode.IsPrint(c) || c == ':' || c == ',' }
	if name == "" || len(name) > 64 || strings.ContainsFunc(name, odd) {
		return errors.New("want a user's name of 1 to 64 bytes, without spaces, colons and commas")
	}
	return nil
}

var bcryptHash = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`) })

// setPassword reads lines of htpasswd. Like setAllow it refuses an empty value: that is a variable which was not set.
func (g *Gate) setPassword(v string) error {
	if g.Users, g.PasswordOff = nil, v == off; g.PasswordOff {
		return nil
	}
	entries := items(string(textfile.Decode([]byte(v))))
	if len(entries) == 0 || len(entries) > maxUsers {
		return fmt.Errorf("want 1 to %d of USER:HASH, or off", maxUsers)
	}
	g.Users = map[string]string{}
	for _, entry := range entries {
		name, hash, _ := strings.Cut(entry, ":")
		match := bcryptHash().FindStringSubmatch(hash)
		if match == nil {
			return errors.New(`want USER:HASH with bcrypt, as "skein route password USER" prints it; in a shell put it in single quotes, in a Compose file write each $ as $$`)
		}
		if err := CheckUser(name); err != nil {
			return err
		}
		if cost, _ := strconv.Atoi(match[1]); cost < minCost || cost > maxCost {
			return fmt.Errorf(`the hash of user %s has cost %d, want %d to %d: make one with "skein route password"`, name, cost, minCost, maxCost)
		}
		if g.Users[name] != "" {
			return fmt.Errorf("user %s is given twice", name)
		}
		g.Users[name] = hash
	}
	return nil
}

func (g *Gate) setAllow(v string) (err error) {
	if g.Allow, g.AllowOff = nil, v == off; g.AllowOff {
		return nil
	}
	if g.Allow, err = parsePrefixes(v, maxNetworks); err == nil && len(g.Allow) == 0 {
		return errors.New("want addresses or networks like 192.0.2.0/24, or off")
	}
	return err
}
