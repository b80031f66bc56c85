package rotation

import "time"

// Update is the body of POST /skein/secrets/{id}/update, and of the same route of configs.
type Update struct {
	Data []byte
}

// Rollback is the body of POST /skein/secrets/{id}/rollback.
type Rollback struct {
	To uint64 `json:",omitempty"` // 0: the version that was current before
}

// Result answers both.
type Result struct {
	Name       string
	Version    uint64
	Changed    bool     // false: the version was current already
	Restarting []string `json:",omitempty"` // services whose rolling update has begun
	// Paused lists the services whose tasks keep their content, because an update has failed and is paused.
	Paused []string `json:",omitempty"`
}

// Entry is an item of GET /skein/secrets/{id}/versions. It says nothing about the content.
type Entry struct {
	Version   uint64
	CreatedAt time.Time
	Author    string `json:",omitempty"`
	Current   bool   `json:",omitempty"`
	UsedBy    []User `json:",omitempty"`
}

// User is a service that asks for a version, or still has tasks with it.
type User struct {
	Service  string
	Stack    string `json:",omitempty"`
	OnChange string
	Tasks    int // that run with the version
	Behind   int `json:",omitempty"` // that should have it, but their node is down or could not replace the file
}
