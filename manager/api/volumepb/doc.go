// Package volumepb is what nodes and the leader say to each other about volumes.
package volumepb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative volumes.proto standby.proto drivers.proto

// MaxFound bounds the volumes of one node that the cluster keeps track of.
const MaxFound = 10_000

// MaxUntracked bounds the names of Untracked, which the cluster keeps in one document for each node.
const MaxUntracked = 1000
