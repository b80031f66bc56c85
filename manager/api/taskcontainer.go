package api

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// TaskContainer is the container of a task, as the managers know it.
type TaskContainer struct {
	ID        string // empty until its node has reported it
	Name      string
	Image     string
	Task      string
	Service   string
	ServiceID string
	Stack     string
	Node      string // hostname
	NodeID    string
	State     string // of the task
	Ready     bool   // it runs, has passed its health check, is to go on, and its node is up
	Created   time.Time

	NodeAddr string             `json:"-"`
	Spec     *swarm.ServiceSpec `json:"-"` // that the task was made of; read only
}

const (
	hexIDLength   = 64 // of containers and execs
	shortIDLength = 12 // as docker ps prints them
	taskHexLength = 33 // a task's id in hex
)

// IsContainerID reports whether ref is a container's id, or enough of one to look for it in the whole cluster.
func IsContainerID(ref string) bool {
	return len(ref) >= shortIDLength && len(ref) <= hexIDLength && strings.Trim(ref, "0123456789abcdef") == ""
}

// TaskOfName returns the task that a container's name, SERVICE.SLOT.TASK, ends with, or "".
func TaskOfName(name string) string {
	if slot, task, _ := strings.CutLast(name, "."); slot != "" && ValidID(task) {
		return task
	}
	return ""
}

// ExecID makes a random id of 64 hex digits begin with the id of a task, so that any manager finds an exec's node without keeping state.
func ExecID(task, random string) string {
	if !ValidID(task) {
		return random
	}
	n, _ := new(big.Int).SetString(task, 36)
	return fmt.Sprintf("%0*x%s", taskHexLength, n, random[taskHexLength:])
}

// TaskOfExec returns the task that ExecID was given. For other ids it returns "", or a task that does not exist.
func TaskOfExec(id string) string {
	if len(id) != hexIDLength || !IsContainerID(id) {
		return ""
	}
	n, _ := new(big.Int).SetString(id[:taskHexLength], 16)
	if task := fmt.Sprintf("%0*s", idLength, n.Text(36)); ValidID(task) {
		return task
	}
	return ""
}
