// Package unpacked finds the servers that test/unpack has put into the tests' cache. Tests never use an installed server.
package unpacked

import (
	"os"
	"path/filepath"
	"testing"
)

// Each of these environment variables names a tree that test/unpack has filled.
const (
	PostgreSQL = "SKEIN_POSTGRESQL" // the server and its clients
	MariaDB    = "SKEIN_MARIADB"
	Postfix    = "SKEIN_POSTFIX"
	Redis      = "SKEIN_REDIS"
	Registry   = "SKEIN_DOCKER_REGISTRY"
	Balancers  = "SKEIN_BALANCERS" // HAProxy and keepalived
	SSHD       = "SKEIN_SSHD"      // OpenSSH's server and sudo
)

// Tree returns the directory that a variable names, and skips the test if the variable is unset.
func Tree(t testing.TB, variable string) string {
	t.Helper()
	tree := os.Getenv(variable)
	if tree == "" {
		t.Skip("needs " + variable + ", which test/run sets")
	}
	return tree
}

// Launchers returns a directory for PATH. Its scripts start the programs of a tree with the libraries of that tree.
func Launchers(tree string) string {
	return filepath.Join(tree, "launchers")
}

// Program returns the launcher of one program in a tree.
func Program(tree, name string) string {
	return filepath.Join(Launchers(tree), name)
}
