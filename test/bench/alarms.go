package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/runtime/backoff"
)

// fitnessPause is shorter than a condition lasts, and long enough to add little to the costs that are measured.
const fitnessPause = 5 * time.Second

// alarmWatch finds living nodes that are marked down or unfit. It asks the managers, who judge the tunnels. It also reads the logs,
// because a node that was marked down is soon ready again, and because a node's own finding may never reach a manager.
type alarmWatch struct {
	nodes map[string]*dev.Node // by ID
	stop  func()

	mu          sync.Mutex
	killed      map[*dev.Node]bool
	down, unfit map[*dev.Node]string // the evidence
	logErr      error
}

func newAlarmWatch(nodes map[string]*dev.Node, stop func()) *alarmWatch {
	return &alarmWatch{nodes: nodes, stop: stop, killed: map[*dev.Node]bool{}, down: map[*dev.Node]string{}, unfit: map[*dev.Node]string{}}
}

// watchAlarms starts a watch, which finish ends.
func (b *bench) watchAlarms(ctx context.Context) (*alarmWatch, error) {
	nodes := map[string]*dev.Node{}
	for i, n := range b.Nodes {
		info, err := b.apis[i].Info(ctx, client.InfoOptions{})
		if err != nil {
			return nil, fmt.Errorf("ask %s for its ID: %w", n.Name, err)
		}
		nodes[info.Info.Swarm.NodeID] = n
	}
	ctx, stop := context.WithCancel(ctx)
	w := newAlarmWatch(nodes, stop)
	go func() {
		for ; ctx.Err() == nil; backoff.Sleep(ctx, fitnessPause) {
			list, _ := b.apis[0].NodeList(ctx, client.NodeListOptions{}) // The phases fail if the managers stay away.
			w.readStatus(list.Items)
		}
	}()
	return w, nil
}

func (w *alarmWatch) readStatus(list []swarm.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, listed := range list {
		node := w.nodes[listed.ID]
		isUnfit := listed.Status.State == swarm.NodeStateReady && listed.Status.Message != ""
		if isUnfit && !w.killed[node] {
			w.unfit[node] = listed.Status.Message
		}
	}
}

// readLogs notes the alarms about nodes that are not killed. It returns the number of elections, and all nodes that were marked down.
func (w *alarmWatch) readLogs() (elections int, markedDown map[*dev.Node]string) {
	markedDown = map[*dev.Node]string{}
	for _, writer := range w.nodes {
		log, err := os.ReadFile(filepath.Join(filepath.Dir(writer.StateDir), "daemon.log"))
		w.logErr = errors.Join(w.logErr, err)
		for line := range strings.SplitSeq(string(log), "\n") {
			switch {
			case strings.Contains(line, "msg=leading "):
				elections++
			case strings.Contains(line, "this node is unfit") && !w.killed[writer]:
				w.unfit[writer] = line
			case strings.Contains(line, "node is down"):
				for id, node := range w.nodes {
					if strings.Contains(line, id) {
						markedDown[node] = line
					}
				}
			}
		}
	}
	for node, line := range markedDown {
		if !w.killed[node] {
			w.down[node] = line
		}
	}
	return elections, markedDown
}

// excuse is called before nodes are killed. The alarms that they have had until now still count.
func (w *alarmWatch) excuse(nodes []*dev.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readLogs()
	for _, n := range nodes {
		w.killed[n] = true
	}
}

// finish ends the watch, and returns an error for each false alarm.
func (w *alarmWatch) finish() error {
	w.stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	elections, markedDown := w.readLogs()
	fmt.Printf("    leaders: %d; killed nodes: %d; living nodes marked down: %d, marked unfit: %d\n", elections, len(w.killed), len(w.down), len(w.unfit))
	errs := []error{w.logErr}
	for node, evidence := range w.down {
		errs = append(errs, fmt.Errorf("the living node %s was marked down: %s", node.Name, evidence))
	}
	for node, evidence := range w.unfit {
		errs = append(errs, fmt.Errorf("the living node %s was marked unfit: %s", node.Name, evidence))
	}
	// Without this check, a reworded log line would let every trial pass.
	for node := range w.killed {
		if markedDown[node] == "" {
			errs = append(errs, fmt.Errorf("no manager logged that the killed node %s is down", node.Name))
		}
	}
	return errors.Join(errs...)
}
