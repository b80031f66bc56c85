package backup

import (
	"time"

	"skein/manager/api/volume"
)

// Target is a place for backups.
type Target struct {
	Name string
	// URL is s3://BUCKET/PREFIX/, an absolute path on Nodes, or restic:REPOSITORY. Lists hide a password in it.
	URL   string
	Nodes []string `json:",omitempty"`
	// RecoveryKey is the public key that backups are encrypted to. Unless NoClusterKey, those of volumes and images also open with a key that
	// the cluster keeps.
	RecoveryKey  string
	NoClusterKey bool  `json:",omitempty"`
	Limit        int64 `json:",omitempty"` // bytes a second
	// Schedule and Keep are for the cluster's state and its images.
	Schedule, Keep string

	// Account and Env, that of restic, are never shown.
	Account Account  `json:",omitzero"`
	Env     []string `json:",omitempty"`

	// Held is only shown: the cluster was restored, and nobody has confirmed that the original is gone.
	Held bool `json:",omitempty"`
	// Warning is only shown: why removing old backups may free no space in the bucket, and the fix.
	Warning string `json:",omitempty"`
	// SameDisk is only shown, when targets are checked: the volumes that are on the same disk as their backups.
	SameDisk []string `json:",omitempty"`
}

// Status is how the backups of a volume, or those of the cluster's state in one target, are doing.
type Status struct {
	Kind           Kind
	Name           string // of the volume; "cluster" for the state
	Service, Stack string `json:",omitempty"`
	Target         string
	Schedule, Keep string
	Last           time.Time `json:",omitzero"` // the time of the last good backup
	Next           time.Time `json:",omitzero"`
	Verified       time.Time `json:",omitzero"` // when one last proved itself
	Problem        string    `json:",omitempty"`
	Runs           []Run     `json:",omitempty"` // the newest first
	Spared         Spared    `json:",omitzero"`
	// Shrinks are the backups that stay because the next one has shrunk sharply, the oldest first. That of a dump is also a Problem.
	Shrinks []Shrink `json:",omitempty"`
	// Proof is what the backup has passed at the time Verified. "opened" means that it was only read. Older managers do not say.
	Proof volume.Proof `json:",omitempty"`
	// CannotRun says that a backup which is started now would save nothing: the data is out of reach, the target is on hold, or a dump
	// has no task because its stack is stopped.
	CannotRun bool `json:",omitempty"`
	// Unprotected is set for data that has no backups, and so no target. It is listed only on request.
	Unprotected Gap `json:",omitempty"`
	// MayBeFolder is set for a path that counts as outside its project, if no deploy of its stack has recorded which paths are inside.
	MayBeFolder bool `json:",omitempty"`
}

// Spared sums up the backups of a volume that stay in spite of its setting "keep": its last verified one, those around a sharp shrink,
// and those of its former data.
type Spared struct {
	Count int
	Size  int64 // bytes in the target; unpacked bytes where the target does not say
}

// Run is one attempt to make a backup, or to verify one.
type Run struct {
	Verify  bool `json:",omitempty"`
	Started time.Time
	Ended   time.Time     `json:",omitzero"` // zero: it goes on, or its leader has gone
	Files   []string      `json:",omitempty"`
	Size    int64         `json:",omitempty"` // bytes that were added to the target
	Paused  time.Duration `json:",omitempty"` // for how long the app stood still
	Note    string        `json:",omitempty"`
	Error   string        `json:",omitempty"`
	Proof   volume.Proof  `json:",omitempty"` // of a good verification
}

// Backup is one that a target has.
type Backup struct {
	Name
	Target string
	File   string
	Size   int64 // -1: unknown
	// Shrink is set if the backup stays because the next one has shrunk sharply.
	Shrink *Shrink `json:",omitempty"`
}

// Selection names what is backed up, verified or restored.
type Selection struct {
	// One of these three. All includes the cluster's state, or in a restore its images.
	Volumes []string `json:",omitempty"`
	Stack   string   `json:",omitempty"`
	All     bool     `json:",omitempty"`

	// The rest chooses among the backups that exist. By default the newest of this cluster counts.
	At      time.Time `json:",omitzero"` // the newest that is not later
	Target  string    `json:",omitempty"`
	From    string    `json:",omitempty"` // host name
	Cluster string    `json:",omitempty"` // id
	// Key is the text of the recovery key, for backups that the cluster's own key does not open. It is not stored.
	Key string `json:",omitempty"`
}

// Restore asks for volumes to be restored or verified.
type Restore struct {
	Selection
	Node string `json:",omitempty"`
	// As is the name of a new volume. Without it a restore takes the volume's place, and keeps what was there aside.
	As string `json:",omitempty"`
	// Into is another volume that exists. The backup takes its place, and the volume that was backed up stays as it is.
	Into string `json:",omitempty"`
	// Check is run by a verification in place of the policy's.
	Check []string `json:",omitempty"`
	// Together also restores the volumes that were saved with a named one, and Only leaves them as they are. Without either, naming some of
	// them is refused.
	Together, Only bool `json:",omitempty"`
	// Confirmed lists the files of the plans that a person has agreed to. No other backup is taken then, such as one that was made meanwhile.
	Confirmed []string `json:",omitempty"`
}

// Get asks for the backup of one volume as a tar archive, for one file in it, or for a dump.
type Get struct {
	Selection
	Path string `json:",omitempty"`
}

// Outcome is what has come of one set of volumes, of the state, or of the images.
type Outcome struct {
	Subjects []string
	Message  string
	Failed   bool `json:",omitempty"`
	// Undo has the commands that bring back the data which a restore has replaced.
	Undo []string `json:",omitempty"`
	// LoginFix is set if a restore has given a database the data of one with other credentials.
	LoginFix *LoginFix `json:",omitempty"`
}

// LoginFix says why an app cannot log in to its restored database, and what to do. It has the names of variables, and no values.
type LoginFix struct {
	Problem string
	Steps   []Step
}

// Step is something for a person to do.
type Step struct {
	Text    string
	Command string `json:",omitempty"` // for a POSIX shell
}

// Account is an S3 service and the key for it.
type Account struct {
	Endpoint, Region     string `json:",omitempty"`
	AccessKey, SecretKey string `json:",omitempty"`
	SessionToken         string `json:",omitempty"`
	CA                   string `json:",omitempty"` // certificates in PEM that are trusted beside the system's
}
