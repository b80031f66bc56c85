package api

import "errors"

// ErrNoCluster marks the error of a node that has no managers to ask because it belongs to no cluster. One that is locked or cut off does belong
// to one.
var ErrNoCluster = errors.New("this node is in no cluster")
