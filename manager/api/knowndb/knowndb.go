// Package knowndb has the one table of the databases, brokers and their tools that Skein knows by name.
//
// It only states facts about products. What follows from them is decided by its users: package volume finds the servers of a directory,
// package knownport keeps ports private, package dblogin compares logins, and previews look for credentials.
package knowndb

import (
	"iter"
	"path"
	"slices"
	"strings"
)

// Kind says what a product is for.
type Kind string

// The kinds.
const (
	Database Kind = "database"
	Broker   Kind = "broker"
	Cache    Kind = "cache"
	Store    Kind = "store" // a search engine, or another store that is no database
	Tool     Kind = "tool"  // it stands beside a database or an app, and has no data of its own
)

// Product is a row of the table. A fork that uses the same programs and files shares the row, as MariaDB does that of MySQL.
type Product struct {
	// Name is stored with the grant of each running server, so it must not change.
	Name string
	Kind Kind

	// Layouts are its images. The first one is the usual one. There are none if Skein does not know the product by its image.
	Layouts []Layout

	// Programs run its server, and Clients only talk to one.
	Programs, Clients []string
	// DirectoryOptions are those of its server that name the data directory. An earlier one overrides a later one.
	DirectoryOptions []string
	// RunsInitScripts says that its images run the user's scripts on an empty data directory, and never again.
	RunsInitScripts bool

	// PrivatePorts are the TCP ports that files for a laptop publish, and that are seldom meant for the internet.
	PrivatePorts []uint32
	// PublicPorts are as well known, but are meant for the internet.
	PublicPorts []uint32

	// Schemes are how the schemes of its URLs begin: "redis" stands for "rediss" too.
	Schemes []string
	// URLStems name the variables in which apps get a URL that has no such scheme: CLICKHOUSE stands for CLICKHOUSE_URL.
	URLStems []string
	// VariablePrefixes begin the variables from which its server takes passwords, users and other settings.
	VariablePrefixes []string

	Login Login
	// Dumps is nil if Skein has no commands that dump the product.
	Dumps *Dumps
}

// Layout is what some images of a product have in common.
type Layout struct {
	// Repositories are how their names end, in any registry. The longest ending counts: bitnami/redis is not laid out as redis is.
	Repositories []string

	// Directory is where they keep their files, "" if Skein does not know.
	Directory string
	// VersionedDirectory is a pattern for the directory of newer images, which has their version in it.
	VersionedDirectory string
	// DirectoryVariable is the environment variable that names another directory.
	DirectoryVariable string
	// DeclaresVolume says that images without a known Directory have a VOLUME for their files.
	DeclaresVolume bool
	// PersistsUnless is set for a cache that keeps its data by default. It is the variable whose value "no" turns that off.
	PersistsUnless string

	// OwnLogin replaces the Login of the product, if these images read other variables.
	OwnLogin *Login
}

// Login has the names and passwords that an image reads only when its data directory is empty. It is empty for a product that takes its
// password at each start, as Redis and Elasticsearch do.
type Login struct {
	User, Database         Setting
	Password, RootPassword Setting
	// DatabaseDefaultsToUser says that the image names its database after the user, unless a variable names it.
	DatabaseDefaultsToUser bool

	Reset Reset
	Trial Trial
}

// Setting is one name or password of a Login.
type Setting struct {
	// Variables give it. An earlier one wins, and each may also end in _FILE.
	Variables []string
	Default   string
}

// Reset is a way to give a running server the passwords of its variables.
type Reset int

// The ways.
const (
	ResetByHand  Reset = iota
	ResetByPsql        // over the local socket, which the image trusts
	ResetByMySQL       // as root
)

// Image is a product in one of its layouts.
type Image struct {
	Product
	Layout
}

// All returns the rows of the table. Callers must not change their lists.
func All() iter.Seq[Product] { return slices.Values(products) }

// OfImage returns what an image runs, whatever its registry, tag and digest.
func OfImage(image string) (known Image, found bool) {
	repository := Repository(image)

	longest := 0
	for i := range products {
		for _, layout := range products[i].Layouts {
			for _, ending := range layout.Repositories {
				if len(ending) > longest && endsIn(repository, ending) {
					known = Image{Product: products[i], Layout: layout}
					longest = len(ending)
				}
			}
		}
	}

	if known.OwnLogin != nil {
		known.Login = *known.OwnLogin
	}
	return known, longest > 0
}

// endsIn compares whole parts of a name: my-postgres does not end in postgres.
func endsIn(repository, ending string) bool {
	rest, found := strings.CutSuffix(repository, ending)
	return found && (rest == "" || strings.HasSuffix(rest, "/"))
}

// Repository returns the name of an image without its tag and digest. The port of a registry stays.
func Repository(image string) string {
	image, _, _ = strings.Cut(image, "@")
	namespace, nameAndTag := path.Split(image)
	name, _, _ := strings.Cut(nameAndTag, ":")
	return image[:len(namespace)+len(name)]
}

// OfProgram returns the product whose server a program is, in its usual layout.
func OfProgram(program string) (_ Image, found bool) {
	for i := range products {
		if slices.Contains(products[i].Programs, program) {
			return Image{Product: products[i], Layout: products[i].Layouts[0]}, true
		}
	}
	return Image{}, false
}

// IsClient reports whether a program only talks to the server of some product.
func IsClient(program string) bool {
	return anyProduct(func(p *Product) bool { return slices.Contains(p.Clients, program) })
}

// IsDirectory reports whether some image keeps its files at a path.
func IsDirectory(directory string) bool {
	isThere := func(layout Layout) bool { return layout.Directory == directory }
	return directory != "" && anyProduct(func(p *Product) bool { return slices.ContainsFunc(p.Layouts, isThere) })
}

// IsScheme reports whether a URL with this scheme leads to some product.
func IsScheme(scheme string) bool {
	return anyProduct(func(p *Product) bool { return hasAnyPrefix(scheme, p.Schemes) })
}

// IsURLVariable reports whether the name of a variable says that it has the URL of some product, as SHOP_CLICKHOUSE_URL does.
func IsURLVariable(name string) bool {
	if !strings.HasSuffix(name, "_URL") && !strings.HasSuffix(name, "_URI") {
		return false
	}

	rest := name[:len(name)-len("_URL")]
	endsRest := func(stem string) bool { return strings.HasSuffix(rest, stem) }
	return anyProduct(func(p *Product) bool { return slices.ContainsFunc(p.URLStems, endsRest) })
}

// IsServerVariable reports whether a variable is one from which the server of some product takes a setting, such as POSTGRES_PASSWORD.
func IsServerVariable(name string) bool {
	return anyProduct(func(p *Product) bool { return hasAnyPrefix(name, p.VariablePrefixes) })
}

func anyProduct(matches func(*Product) bool) bool {
	for i := range products {
		if matches(&products[i]) {
			return true
		}
	}
	return false
}

func hasAnyPrefix(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
