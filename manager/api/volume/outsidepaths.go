package volume

import (
	"fmt"

	"skein/runtime/shellquote"
)

// What people are told about a writable path outside any project, such as the folder of a volume with o=bind. Nodes do not watch such a
// path for writes, so it pins its tasks even if they only read it.

// AdviceToUnpin names the ways to let tasks leave such a path. The label frees a service from all of its data, hence its condition.
const AdviceToUnpin = "If the service only reads the path, mount it with :ro. If every node has all of the service's data, set the label skein.volume.home=off"

// AdviceToForget names the command that drops the record of such a path on a node.
func AdviceToForget(path, node string, nodeDown bool) string {
	command := "skein volume rm"
	if nodeDown {
		command += " --force"
	}
	return fmt.Sprintf(`Once no task uses it there, "%s --node %s %s" forgets the path and keeps its files`, command, shellquote.Word(node), shellquote.Word(path))
}
