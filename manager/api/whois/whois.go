// Package whois has the header by which a daemon tells its node and cluster in each answer to /_ping.
// The daemon needs no leader for it, and every user may read it. The package also has the rule by which clients and daemons judge each other's version.
package whois

import (
	"encoding/json"
	"net/http"
)

const header = "Skein-Node"

// Node is empty for a daemon that takes part in no cluster.
type Node struct {
	ID        string `json:",omitempty"`
	ClusterID string `json:",omitempty"`
	// Generation tells recovered copies of a cluster apart. It is 0 for a cluster that was never recovered.
	Generation uint64 `json:",omitempty"`
}

// Set adds the node to the headers of an answer.
func (n Node) Set(headers http.Header) {
	encoded, _ := json.Marshal(n) // Strings and numbers cannot fail.
	headers.Set(header, string(encoded))
}

// Read returns false for a daemon that does not send the header.
func Read(headers http.Header) (Node, bool) {
	var node Node
	err := json.Unmarshal([]byte(headers.Get(header)), &node)
	return node, err == nil
}
