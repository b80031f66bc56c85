package checkup

import (
	"fmt"
	"strings"

	"skein/manager/api/printable"
)

// MemoryUser is a service, with all of its tasks on a node, or a standalone container.
type MemoryUser struct {
	Name       string
	Containers int
	Bytes      int64 // without cached files
}

// MemoryUsers are the largest on a node, in descending order.
type MemoryUsers []MemoryUser

func (users MemoryUsers) String() string {
	var parts []string
	for _, user := range users {
		part := user.Name + " " + printable.Bytes(user.Bytes)
		if user.Containers > 1 {
			part += fmt.Sprintf(" in %d containers", user.Containers)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}
