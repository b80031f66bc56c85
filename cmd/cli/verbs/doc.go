// Package verbs has those of Skein's own verbs that are too small for a package, and the flags that Skein adds to Docker's: a file for each
// noun. Each is a function of a daemon.Client. Package cli hangs them into the tree.
package verbs
