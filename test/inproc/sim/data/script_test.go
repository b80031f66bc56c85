// This file has the scripts of rollout histories: how a seed makes one, how it is written and read, and how a failing one is shrunk.

package data

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// script is a history in full. Its seed decides only how long messages, pulls and starts take.
type script struct {
	seed     uint64
	nodes    int
	replicas int
	order    string // start-first, stop-first, or default: start-first by Skein's choice
	variant  string // of the service web: plain, tight, zones, canary or autoscale; or team, or a shape
	steps    []step
}

// step is one line of a script, such as "+2s cut n1 10".
type step struct {
	after  time.Duration
	verb   string
	target string // a service or a node
	value  string // a behaviour, a number of replicas, or seconds
}

const scriptHeader = "seed %d nodes %d replicas %d order %s variant %s"

func (s step) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("+%v %s %s %s", s.after, s.verb, s.target, s.value)), " ")
}

func (s script) String() string {
	text := fmt.Sprintf(scriptHeader+"\n", s.seed, s.nodes, s.replicas, s.order, s.variant)
	for _, next := range s.steps {
		text += next.String() + "\n"
	}
	return text
}

func parseScript(text string) (script, error) {
	var s script
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		var err error
		switch {
		case len(words) == 0 || strings.HasPrefix(line, "#"):
		case s.nodes == 0:
			_, err = fmt.Sscanf(line, scriptHeader, &s.seed, &s.nodes, &s.replicas, &s.order, &s.variant)
		default:
			words = append(words, "", "", "")
			next := step{verb: words[1], target: words[2], value: words[3]}
			next.after, err = time.ParseDuration(words[0])
			s.steps = append(s.steps, next)
		}
		if err != nil {
			return s, fmt.Errorf("line %q: %w", line, err)
		}
	}
	return s, nil
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func generateScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 3))
	s := script{
		seed:     seed,
		nodes:    oneOf(random, 1, 2, 2, 3, 3, 3, 4, 5, 6, 7),
		replicas: 1 + random.IntN(4),
		order:    oneOf(random, "default", "start-first", "stop-first"),
		variant:  oneOf(random, "plain", "plain", "tight", "zones", "canary", "autoscale"),
	}
	for range 3 {
		s.steps = append(s.steps, s.randomChange(random))
		for range random.IntN(3) {
			s.steps = append(s.steps, s.randomDisturbance(random))
		}
	}
	return s.withPartialFaults().withPolicies().withRestarts().withPauses().withStops()
}

// withRestarts has somebody run "skein restart" during each deploy or update, in every fifth history. The other seeds keep their scripts.
func (s script) withRestarts() script {
	if s.seed%5 != 4 {
		return s
	}
	random := rand.New(rand.NewPCG(s.seed, 6))
	var steps []step
	for _, next := range s.steps {
		steps = append(steps, next)
		if next.verb == "deploy" || next.verb == "update" {
			after := time.Duration(random.IntN(100)) * 100 * time.Millisecond
			steps = append(steps, step{after: after, verb: "service-restart", target: oneOf(random, next.target, web)})
		}
	}
	s.steps = steps
	return s
}

// randomChange returns a step that starts a rollout. Most come late enough for the one before to be over.
func (s script) randomChange(random *rand.Rand) step {
	next := step{
		after: oneOf(random, 2*time.Second, 8*time.Second, 30*time.Second, 40*time.Second, 40*time.Second),
		verb:  oneOf(random, "deploy", "deploy", "deploy", "deploy", "deploy", "update", "update", "stack-rollback", "service-rollback", "rotate"),
	}
	if next.verb == "stack-rollback" || next.verb == "rotate" {
		return next
	}
	next.target = oneOf(random, web, web, web, worker)
	if next.verb != "service-rollback" {
		next.value = oneOf(random, good, good, good, good, good, crashes, crashesLate, crashesLater, answersErrors, tooLarge)
	}
	return next
}

// randomDisturbance returns a step that comes soon enough to meet a rollout.
func (s script) randomDisturbance(random *rand.Rand) step {
	next := step{
		after: time.Duration(random.IntN(60)) * 100 * time.Millisecond,
		verb:  oneOf(random, "scale", "scale", "scale", "rotate", "slow-stops", "traffic", "drain", "reboot", "reboot", "restart", "cut", "cut", "leader"),
	}
	switch next.verb {
	case "scale":
		next.target = oneOf(random, web, web, worker)
		next.value = fmt.Sprint(1 + random.IntN(5))
	case "traffic":
		next.target = web
		next.value = oneOf(random, "0", "10", "40", "80")
	case "leader":
		next.target = "away"
		next.value = oneOf(random, "1", "7")
	case "drain", "reboot", "restart", "cut":
		next.target = fmt.Sprint("n", random.IntN(s.nodes))
		next.value = oneOf(random, "2", "6", "10", "25", "999")
		if next.verb == "cut" && random.IntN(3) == 0 {
			next.target = "all"
			next.value = "10"
		}
	}
	return next
}

// shrink returns a script that still fails, and stops failing with any single simplification.
func (s script) shrink(fails func(script) bool) script {
	for {
		candidates := s.simplifications()
		i := slices.IndexFunc(candidates, fails)
		if i < 0 {
			return s
		}
		s = candidates[i]
	}
}

func (s script) simplifications() (list []script) {
	add := func(simplify func(*script)) {
		simpler := s
		simpler.steps = slices.Clone(s.steps)
		simplify(&simpler)
		list = append(list, simpler)
	}
	for i := range slices.Backward(s.steps) {
		add(func(c *script) {
			// The later steps keep their times, and so still meet the same moment of a rollout.
			if i > 0 && i+1 < len(c.steps) {
				c.steps[i+1].after += c.steps[i].after
			}
			c.steps = slices.Delete(c.steps, i, i+1)
		})
	}
	// The steps of a team or a shape mean nothing in the plain variant.
	if s.variant != "plain" && s.variant != teamVariant && !s.hasShape() {
		add(func(c *script) { c.variant = "plain" })
	}
	namesLastNode := func(next step) bool { return next.target == fmt.Sprint("n", s.nodes-1) }
	if s.nodes > 1 && !slices.ContainsFunc(s.steps, namesLastNode) {
		add(func(c *script) { c.nodes-- })
	}
	if s.replicas > 1 {
		add(func(c *script) { c.replicas-- })
	}
	return list
}
