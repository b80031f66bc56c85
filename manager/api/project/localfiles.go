package project

// MaxSamples bounds LocalFiles.Samples.
const MaxSamples = 2

// LocalFiles says that a client has files at the path of a Bind. By their samples, a node can tell whether it has the same.
type LocalFiles struct {
	// Path is that of the Bind.
	Path string
	// Source is where the client has the files. The Bind may stand for another path of the nodes.
	Source string
	// Samples are the newest file and the oldest.
	Samples []FileSample
	// Built are samples of a folder such as dist, which stays behind although the bind gets the files that git tracks.
	Built []FileSample `json:",omitempty"`
	// BuiltFolder is that folder's name below the bound one.
	BuiltFolder string `json:",omitempty"`
	// LacksReadOnly says that only a missing :ro keeps the files from being uploaded.
	LacksReadOnly bool `json:",omitempty"`
	// SeedsFailed says that the files which git tracks there are past the limits for seeds, or cannot be read. There may be no Samples
	// then. Clients and managers of 0.16.0 know it by its name in JSON.
	SeedsFailed bool `json:"Oversized,omitempty"`
}

// FileSample describes a file without its content.
type FileSample struct {
	Name     string `json:",omitempty"` // below the bound folder; empty if the file itself is bound
	Size     int64
	Modified int64 // Unix time in nanoseconds
}
