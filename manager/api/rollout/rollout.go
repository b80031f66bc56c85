// Package rollout has the labels and wire types of canary and blue/green updates.
package rollout

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// The groups of labels of a service.
const (
	LabelCanary    = "skein.canary"
	LabelBlueGreen = "skein.blue-green"
)

// LabelCompareAnswers, set to off, keeps failed requests from failing a deploy, or a canary without max-errors.
const LabelCompareAnswers = "skein.compare-answers"

// ComparesAnswers reports whether a service leaves that comparison on.
func ComparesAnswers(labels map[string]string) bool { return labels[LabelCompareAnswers] != "off" }

// HasMaxErrors reports whether the MaxErrors of the settings comes from the labels, and is not the default.
func HasMaxErrors(labels map[string]string, s *Settings) bool {
	group := LabelCanary
	if s.BlueGreen {
		group = LabelBlueGreen
	}
	return labels[group+".max-errors"] != ""
}

// Settings are the labels with their defaults. Blue/green is a canary with the one step 100.
type Settings struct {
	BlueGreen   bool
	Steps       []int         // percent of the requests, ascending
	Interval    time.Duration // of each step
	Manual      bool          // a canary waits after its last step, blue/green before its switch
	MaxErrors   float64       // percentage points above the old version
	MaxLatency  time.Duration // of the 95th percentile; 0: no limit
	MinRequests uint64        // of each step
	Timeout     time.Duration // of waiting for tasks or requests
}

// Name is "canary" or "blue/green".
func (s *Settings) Name() string {
	if s.BlueGreen {
		return "blue/green"
	}
	return "canary"
}

// Status is an item of GET /skein/canaries, and answers POST /skein/canaries/{id}/promote and abort.
type Status struct {
	Service string
	Stack   string `json:",omitempty"`
	Percent int    // of the requests, for the new version
	Started time.Time
	Message string
}

// Parse returns nil for a service with rolling updates.
func Parse(labels map[string]string) (*Settings, error) {
	canary, err := parseGroup(labels, LabelCanary, Settings{Steps: []int{10, 50}, Interval: time.Minute})
	if err != nil {
		return nil, err
	}
	blueGreen, err := parseGroup(labels, LabelBlueGreen, Settings{BlueGreen: true, Steps: []int{100}, Interval: 2 * time.Minute})
	switch {
	case err != nil || canary == nil:
		return blueGreen, err
	case blueGreen != nil:
		return nil, fmt.Errorf("labels %s and %s exclude each other: remove one", LabelCanary, LabelBlueGreen)
	}
	return canary, nil
}

// Check refuses labels that are wrong, or have no route to act on.
func Check(labels map[string]string) error {
	s, err := Parse(labels)
	if s != nil && len(route.Of(labels)) == 0 {
		return fmt.Errorf("a %s update divides the requests of a route, and the service has none: add one with --route, or routes: in its file", s.Name())
	}
	return err
}

// CheckMode refuses the labels on a service that is not replicated.
func CheckMode(spec *swarm.ServiceSpec) error {
	if s, _ := Parse(spec.Labels); s != nil && spec.Mode != (swarm.ServiceMode{Replicated: spec.Mode.Replicated}) {
		return fmt.Errorf("a %s update needs a replicated service", s.Name())
	}
	return nil
}

func parseGroup(labels map[string]string, group string, s Settings) (*Settings, error) {
	s.MaxErrors, s.Timeout = 2, 5*time.Minute
	found := false
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if name, ok := strings.CutPrefix(key, group); ok && (name == "" || name[0] == '.') {
			found = true
			if err := s.set(name, labels[key]); err != nil {
				return nil, fmt.Errorf("label %.100q=%.100q: %w", key, labels[key], err)
			}
		}
	}
	if !found || labels[group] == "off" || labels[group] == "false" {
		return nil, nil
	}
	return &s, nil
}

func (s *Settings) set(name, value string) (err error) {
	switch {
	case name == "":
		return want(slices.Contains([]string{"on", "off", "true", "false"}, value), "on or off")
	case name == ".steps" && !s.BlueGreen:
		return s.setSteps(value)
	case name == ".interval" && !s.BlueGreen, name == ".keep" && s.BlueGreen:
		return setDuration(&s.Interval, value)
	case name == ".timeout":
		return setDuration(&s.Timeout, value)
	case name == ".max-latency":
		return setDuration(&s.MaxLatency, value)
	case name == ".promote":
		s.Manual = value == "manual"
		return want(s.Manual || value == "auto", "auto or manual")
	case name == ".max-errors":
		s.MaxErrors, err = strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64)
		return want(err == nil && s.MaxErrors >= 0 && s.MaxErrors <= 100, "0% to 100%")
	case name == ".min-requests":
		s.MinRequests, err = strconv.ParseUint(value, 10, 32)
		return want(err == nil, "a whole number")
	}
	return errors.New("unknown: known are promote, max-errors, max-latency, min-requests and timeout; steps and interval for a canary; keep for blue-green")
}

func (s *Settings) setSteps(value string) error {
	s.Steps = nil
	last := 0
	for text := range strings.SplitSeq(value, ",") {
		n, err := strconv.Atoi(strings.Trim(text, " %"))
		if err != nil || n <= last || n > 100 {
			return errors.New("want rising percentages from 1 to 100, such as 10,50")
		}
		s.Steps, last = append(s.Steps, n), n
	}
	return nil
}

func setDuration(d *time.Duration, value string) (err error) {
	*d, err = time.ParseDuration(value)
	return want(err == nil && *d > 0 && *d <= 720*time.Hour, "a duration such as 500ms or 5m, up to 720h")
}

func want(ok bool, what string) error {
	if ok {
		return nil
	}
	return errors.New("want " + what)
}
