package daemon

import "strings"

// WithOwnCommands rewrites a daemon's advice, which is meant for Docker's client too, for a user who may have only this program.
func WithOwnCommands(text string) string {
	return strings.NewReplacer("docker swarm ", "skein swarm ", "docker service ", "skein service ").Replace(text)
}
