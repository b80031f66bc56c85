// Package logins tries the new logins of databases in their running tasks. Deploys and rotations of secrets both ask it.
package logins

import (
	"cmp"
	"context"
	"io"
	"strings"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/knowndb"
	"skein/manager/dblogin"
	"skein/manager/feature"
	"skein/manager/store"
)

const (
	// timeout leaves a script's client, which gives up after 10 seconds, the time to say so.
	timeout = 25 * time.Second
	// maxAnswer is in bytes. A container may print anything.
	maxAnswer = 100
)

// Try gives each change its outcome. Its callers have checked the rights that an exec in those services would need.
func Try(ctx context.Context, env feature.Env, changes []dblogin.Change) error {
	var trials sync.WaitGroup
	for i := range changes {
		change := &changes[i]
		trials.Go(func() { change.Outcome, change.Obstacle = try(ctx, env, *change) })
	}

	trials.Wait()
	return ctx.Err()
}

func try(ctx context.Context, env feature.Env, change dblogin.Change) (_ dblogin.Outcome, obstacle string) {
	var task *store.Task
	var node *store.Node
	_ = env.Store.View(func(tx store.ReadTx) { // It reads no document.
		if task = runningTask(tx, change.Service); task != nil {
			node = tx.Node(task.NodeID)
		}
	})
	if task == nil || node == nil {
		return dblogin.NotRunning, "no task of it runs"
	}

	script, variables, err := change.Trial()
	if err != nil {
		return dblogin.NoMeans, err.Error()
	}
	address := addressOf(task)
	if address == "" {
		return dblogin.NoMeans, "its task has no address of its own"
	}

	request := &backuppb.DumpRequest{TaskId: task.ID, Command: []string{"sh", "-c", script}, Env: append(variables, knowndb.TrialHost+"="+address)}
	answer, err := run(ctx, env, node, request)
	if err != nil {
		// The error is not quoted, since it may have what the container has printed. Most often the task has crashed meanwhile.
		return dblogin.NotRunning, "node " + node.Hostname + " could not run a command in its task"
	}
	return outcomeOf(answer, node)
}

// runningTask falls back on a task that is not healthy yet. Its health check may log in with the password that was just replaced.
func runningTask(tx store.ReadTx, service string) (found *store.Task) {
	svc := tx.ServiceByName(service)
	if svc == nil {
		return nil
	}

	for _, t := range tx.TasksByService(svc.Id) {
		isUp := t.Desired == api.TaskRunning && (t.State == api.TaskRunning || t.State == api.TaskStarting)
		if isUp && (found == nil || t.State > found.State) {
			found = t
		}
	}
	return found
}

// addressOf returns one that is no loopback address, or "" for a task in the network of its host.
func addressOf(t *store.Task) string {
	for _, attachment := range t.Attachments {
		if address, _, _ := strings.Cut(cmp.Or(attachment.Addr4, attachment.Addr6), "/"); address != "" {
			return address
		}
	}
	if t.Gateway4.IsValid() {
		return t.Gateway4.String()
	}
	return ""
}

func run(ctx context.Context, env feature.Env, node *store.Node, request *backuppb.DumpRequest) (answer knowndb.Answer, _ error) {
	nodes := feature.NodesOf(env, backuppb.NewNodeBackupsClient)

	err := nodes.Ask(ctx, node, timeout, func(ctx context.Context, client backuppb.NodeBackupsClient) error {
		stream, err := client.SaveDump(ctx, request)
		if err != nil {
			return err
		}

		printed, err := io.ReadAll(io.LimitReader(backuppb.Content(stream), maxAnswer))
		answer = knowndb.Answer(strings.TrimSpace(string(printed)))
		return err
	})
	return answer, err
}

func outcomeOf(answer knowndb.Answer, node *store.Node) (_ dblogin.Outcome, obstacle string) {
	switch answer {
	case knowndb.Accepted:
		return dblogin.Accepted, ""
	case knowndb.Rejected:
		return dblogin.Rejected, ""
	case knowndb.NoServer:
		return dblogin.NotRunning, "its server does not respond at the task's address"
	case knowndb.NoVariables:
		return dblogin.NoMeans, "node " + node.Hostname + " runs an earlier version of Skein"
	}
	return dblogin.NoMeans, "its image lacks the database's client"
}
