// Package recoverypb is what nodes, managers and the command line say to each other after a cluster was restored or forced.
package recoverypb

//go:generate protoc --proto_path=. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative recovery.proto
