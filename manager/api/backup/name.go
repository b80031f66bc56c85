package backup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"skein/manager/api/volume"
)

// Kind says what a backup holds.
type Kind string

// The kinds.
const (
	Cluster Kind = "cluster" // the state
	Volume  Kind = "volume"
	Dump    Kind = "dump" // what a command has printed for a volume
	Image   Kind = "image"
	// Verified is no backup. It marks the backup with the same subject, host, time and cluster as verified.
	Verified Kind = "verified"
	// Accepted is no backup. It has the name of one that a person has removed, although the next one had shrunk sharply against it.
	Accepted Kind = "accepted"
	// Folder is no backup. It says which folder of which stack its cluster has at the path in its subject, from its time on.
	Folder Kind = "folder"
)

// Name says all that is known of a backup without opening it, so a target needs no index that could be lost or be wrong.
// Its text is a stored format.
type Name struct {
	Kind    Kind
	Subject string    // the volume, or the hex digits of the image's digest
	Host    string    // that had the volume
	Time    time.Time // zero for an image
	Cluster string    // its id; the oldest backups of clusters have none
	Facts   Facts     `json:",omitzero"`

	Proof volume.Proof `json:",omitempty"` // of the kind Verified

	Origin string `json:"-"` // of the kind Folder: see OriginOf
}

// OriginOf identifies a project folder whatever its path on the nodes. It is a hash, because a name has no room for a second path.
func OriginOf(stack, projectPath string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(stack+"\x00"+projectPath)))
}

// Facts are what a backup of a volume says about its data, so that they survive the cluster. Backups from before 0.9.0 have none.
type Facts struct {
	Identity string // of the data
	Unpacked int64  // bytes; -1 for a dump, whose name is needed before its size is known
	Members  int    // how many volumes were saved at this moment, this one included
	Revision uint64 // of the service
}

func (f Facts) suffix() string {
	if f.Identity == "" {
		return ""
	}
	unpacked := "x"
	if f.Unpacked >= 0 {
		unpacked = strconv.FormatInt(f.Unpacked, 10)
	}
	return fmt.Sprintf("_%s_%s_%d_%d", f.Identity, unpacked, f.Members, f.Revision)
}

// parseFacts reads what factsPattern has matched. The pattern admits no number that overflows.
func parseFacts(identity, unpacked, members, revision string) Facts {
	if identity == "" {
		return Facts{}
	}
	f := Facts{Identity: identity, Unpacked: -1}
	if size, err := strconv.ParseInt(unpacked, 10, 64); err == nil {
		f.Unpacked = size
	}
	f.Members, _ = strconv.Atoi(members)
	f.Revision, _ = strconv.ParseUint(revision, 10, 64)
	return f
}

const (
	nameTime = "20060102T150405.000Z"
	maxHost  = 40 // so that the longest name is a file's

	maxFileName = 255

	timePattern    = `(\d{8}T\d{6}\.\d{3}Z)`
	subjectPattern = `([\w.-]+)@([\w.-]*)-` + timePattern + `-([0-9a-z]+)`
	factsPattern   = `(?:_([0-9a-f]{8})_(\d{1,18}|x)_(\d{1,9})_(\d{1,18}))?`
)

var (
	clusterNames  = regexp.MustCompile(`^skein-` + timePattern + `(?:-([0-9a-z]+))?\.backup$`)
	volumeNames   = regexp.MustCompile(`^(volume|dump)-` + subjectPattern + factsPattern + `(?:(?:\.tar)?\.zst\.age)?$`)
	acceptedNames = regexp.MustCompile(`^accepted-` + subjectPattern + factsPattern + `(?:\.age)?$`)
	markNames     = regexp.MustCompile(`^verified-` + subjectPattern + `_([a-z]+)(?:\.age)?$`)
	folderNames   = regexp.MustCompile(`^folder-` + subjectPattern + `(?:\.age)?$`)
	imageNames    = regexp.MustCompile(`^image-([0-9a-f]{64})-([0-9a-z]+)(?:\.tar\.age)?$`)
	oddInHost     = regexp.MustCompile(`[^\w.-]`)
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
	return fmt.Sprintf("%s-%s@", n.Kind, EscapeSubject(n.Subject))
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
	case n.Kind == Folder:
		return n.Prefix() + n.Origin + "-" + at + "-" + n.Cluster
	}
	plain := n.Prefix() + ShortHost(n.Host) + "-" + at + "-" + n.Cluster
	if n.Kind == Verified {
		return plain + "_" + string(n.Proof)
	}
	withFacts := plain + n.Facts.suffix()
	if len(withFacts+endings[n.Kind]) > maxFileName { // A backup without facts is better than none.
		return plain
	}
	return withFacts
}

var endings = map[Kind]string{Volume: ".tar.zst.age", Dump: ".zst.age", Image: ".tar.age", Verified: ".age", Accepted: ".age", Folder: ".age"}

// File is the name of an archive. Its endings name the programs that open it.
func (n Name) File() string {
	return n.String() + endings[n.Kind]
}

// ParseName reads what String or File wrote.
func ParseName(text string) (n Name, ok bool) {
	var at string
	if m := clusterNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Cluster, Cluster: m[2]}, m[1]
	} else if m := volumeNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Kind(m[1]), Subject: unescapeSubject(m[2]), Host: m[3], Cluster: m[5]}, m[4]
		n.Facts = parseFacts(m[6], m[7], m[8], m[9])
	} else if m := acceptedNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Accepted, Subject: unescapeSubject(m[1]), Host: m[2], Cluster: m[4]}, m[3]
		n.Facts = parseFacts(m[5], m[6], m[7], m[8])
	} else if m := markNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Verified, Subject: unescapeSubject(m[1]), Host: m[2], Cluster: m[4], Proof: volume.Proof(m[5])}, m[3]
	} else if m := folderNames.FindStringSubmatch(text); m != nil {
		n, at = Name{Kind: Folder, Subject: unescapeSubject(m[1]), Origin: m[2], Cluster: m[4]}, m[3]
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
