// Package usagepb is the gRPC service by which the leader measures tasks and changes their limits.
package usagepb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative usage.proto
