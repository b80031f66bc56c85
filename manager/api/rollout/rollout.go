// Package rollout has the labels and wire types of canary and blue/green updates.
package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// The groups of labels of a service.
const (
	LabelCanary    = "skein.canary"
	LabelBlueGreen = "skein.blue-green"
)

// ComparesAnswers reports whether failed requests may fail a service's deploy, or its canary without max-errors.
func ComparesAnswers(labels map[string]string) bool { return setting.CompareAnswers.Get(labels) }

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
	canary, err := parseGroup(labels, setting.Canary, Settings{Steps: slices.Clone(setting.CanarySteps.Get(labels)), Interval: setting.CanaryInterval.Get(labels)})
	if err != nil {
		return nil, err
	}
	blueGreen, err := parseGroup(labels, setting.BlueGreen, Settings{BlueGreen: true, Steps: []int{100}, Interval: setting.BlueGreenKeep.Get(labels)})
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

// parseGroup adds to s what both kinds of update have. It returns nil if the group is absent or turned off.
func parseGroup(labels map[string]string, group setting.Rollout, s Settings) (*Settings, error) {
	name := group.Enabled.Name
	if err := setting.CheckGroup(setting.Service, labels, name); err != nil {
		return nil, err
	}
	if !setting.HasGroup(labels, name) || setting.IsOff(labels[name]) {
		return nil, nil
	}
	s.Manual = group.Promote.Get(labels) == "manual"
	s.MaxErrors = group.MaxErrors.Get(labels)
	s.MaxLatency = group.MaxLatency.Get(labels)
	s.MinRequests = group.MinRequests.Get(labels)
	s.Timeout = group.Timeout.Get(labels)
	return &s, nil
}
