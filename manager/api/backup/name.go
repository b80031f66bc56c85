package backup

import (
	"cmp"
	"fmt"
	"regexp"
	"time"
)

// Kind says what a backup holds.
type Kind string

// The kinds.
const (
	Cluster Kind = "cluster" // the state
	Volume  Kind = "volume"
	Dump    Kind = "dump" // what a command has printed for a volume
	Image   Kind = "image"
)

// Name says all that is known of a backup without opening it, so a target needs no index that could be lost or be wrong.
// Its text is a stored format.
type Name struct {
	Kind    Kind
	Subject string    // the volume, or the hex digits of the image's digest
	Host    string    // that had the volume
	Time    time.Time // zero for an image
	Cluster string    // its id; the oldest backups of clusters have none
}

const (
	nameTime = "20060102T150405.000Z"
	maxHost  = 40 // so that the longest name is a file's

	timePattern = `(\d{8}T\d{6}\.\d{3}Z)`
)

var (
	clusterNames = regexp.MustCompile(`^skein-` + timePattern + `(?:-([0-9a-z]+))?\.backup$`)
	volumeNames  = regexp.MustCompile(`^(volume|dump)-([\w.-]+)@([\w.-]*)-` + timePattern + `-([0-9a-z]+)(?:(?:\.tar)?\.zst\.age)?$`)
	imageNames   = regexp.MustCompile(`^image-([0-9a-f]{64})-([0-9a-z]+)(?:\.tar\.age)?$`)
	oddInHost    = regexp.MustCompile(`[^\w.-]`)
)

// ShortHost is a host name as it stands in a Name.
func ShortHost(host string) string {
	return oddInHost.ReplaceAllString(host[:min(len(host), maxHost)], "_")
}

// Prefix begins the names of all backups of the kind and the subject.
func (n Name) Prefix() string {
	switch n.Kind {
	case Cluster:
		return "skein-"
	case Image:
		return "image-" + n.Subject
	}
	return fmt.Sprintf("%s-%s@", n.Kind, n.Subject)
}

// String is the name in a repository of restic.
func (n Name) String() string {
	at := n.Time.UTC().Format(nameTime)
	switch {
	case n.Kind == Cluster && n.Cluster == "":
		return n.Prefix() + at + ".backup"
	case n.Kind == Cluster:
		return n.Prefix() + at + "-" + n.Cluster + ".backup"
	case n.Kind == Image:
		return n.Prefix() + "-" + n.Cluster
	}
	return n.Prefix() + ShortHost(n.Host) + "-" + at + "-" + n.Cluster
}

// File is the name of an archive. Its endings name the programs that open it.
func (n Name) File() string {
	return n.String() + map[Kind]string{Volume: ".tar.zst.age", Dump: ".zst.age", Image: ".tar.age"}[n.Kind]
}

// ParseName reads what String or File wrote.
func ParseName(text string) (n Name, ok bool) {
	var at string
	if m := clusterNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Cluster, Cluster: m[2]}, m[1]
	} else if m := volumeNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Kind(m[1]), Subject: m[2], Host: m[3], Cluster: m[5]}, m[4]
	} else if m := imageNames.FindStringSubmatch(text); m != nil {
		return Name{Kind: Image, Subject: m[1], Cluster: m[2]}, true
	}
	var err error
	n.Time, err = time.Parse(nameTime, at)
	return n, err == nil
}

// Compare orders names by time.
func Compare(a, b Name) int {
	return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.String(), b.String()))
}
