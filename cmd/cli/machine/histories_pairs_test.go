package machine

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"
)

type terminalKey struct{}

// inTerminal tells the simulation which of two commands a request comes from.
func inTerminal(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, terminalKey{}, name)
}

func terminalOf(ctx context.Context) string {
	name, _ := ctx.Value(terminalKey{}).(string)
	return name
}

// noteTurn judges by the changes that arrive, and knows nothing of the lock.
func (w *simWorld) noteTurn(terminal string) {
	if terminal == "" {
		return
	}
	switch turn := slices.Index(w.turns, terminal); {
	case turn < 0:
		w.turns = append(w.turns, terminal)
	case turn != len(w.turns)-1:
		w.violate(oneAtATime, "the %s command goes on after the other has begun", terminal)
	}
}

// runTwoAtOnce starts two commands on a whole cluster. Either may fail, because the other has made it impossible.
func (h *history) runTwoAtOnce(ctx context.Context) {
	commands := []*simCommand{h.chooseRival(), h.chooseRival()}
	if slices.Contains(commands, nil) {
		return
	}
	h.mishap = nil
	h.killed = false
	h.turns = nil
	h.targets = slices.Concat(commands[0].targets, commands[1].targets)
	h.connections = map[string]*server{}
	before := h.observe()
	h.note("%s", h.describeNodes())
	delays := []time.Duration{0, 1 + time.Duration(h.random.Int64N(int64(pick(h, 100*time.Millisecond, 20*time.Second))))}
	terminals := []string{"first", "second"}
	for i, c := range commands {
		h.note("$ %s %s & (%s, after %v)", c.name, c.arguments, terminals[i], delays[i])
	}
	errs := make([]error, len(commands))
	var running sync.WaitGroup
	for i, c := range commands {
		running.Go(func() {
			time.Sleep(delays[i])
			errs[i] = newPlanner(h.simWorld, h.simWorld, consent{yes: true}).run(inTerminal(ctx, terminals[i]), c.verb())
			h.mu.Lock()
			defer h.mu.Unlock()
			h.note("the %s command ends: %v", terminals[i], errs[i])
			// Which machines a reboot or an upgrade concerns depends on the other command.
			if errs[i] == nil && c.setsRoles {
				h.checkJob(c)
			}
		})
	}
	running.Wait()
	h.managers, _ = strconv.Atoi(h.ours.labels[labelManagers]) // there may be none
	h.checkData(before, "")
	switch err := errors.Join(errs...); {
	case err == nil:
		h.outcomes["both succeeded"]++
		h.checkContext()
	case errors.Is(err, errLockLost):
		h.violate(keepsItsTurn, "%v", err)
	default:
		h.outcomes["one of two failed"]++
	}
}

// chooseRival returns a command for a whole cluster, or nil.
func (h *history) chooseRival() *simCommand {
	n := pick(h, h.ours.nodes...)
	switch h.random.IntN(6) {
	case 0, 1:
		if n.takesTasks() {
			n.volumes = append(n.volumes, h.newID("pg")+"-data")
		}
		return h.remove(n)
	case 2, 3:
		return h.reboot(n)
	case 4:
		return h.upgrade()
	}
	return h.add()
}
