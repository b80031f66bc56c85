package stack

import (
	"context"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/moby/moby/client"
	"go.yaml.in/yaml/v3"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// This file is about keys that would not do what they say. The gate refuses the deploy that writes one. A stack that has it already gets
// a warning, once.

// misreadKey is such a key of a service.
type misreadKey struct {
	path       []string // services, the service's key, and the rest
	code       project.RiskCode
	name       string // for --allow
	cause, fix string
}

func (s *Stack) misread(key misreadKey) { s.misreadKeys = append(s.misreadKeys, key) }

// judgeMisreadKeys makes each a risk or a warning.
func (d *Deployment) judgeMisreadKeys(source *Source) {
	for _, key := range d.stack.misreadKeys {
		warning := stackfile.At(d.stack.files, "warning: "+key.cause+": "+key.fix, key.path...)
		isNew := d.addsService(source, key.path[1]) || source.edits(key.path...)
		if !isNew || d.Preview != nil {
			d.stack.warnings = append(d.stack.warnings, warning)
			continue
		}

		d.isNewRemark(warning.Text()) // Whoever allows it needs no warning in the next deploy.
		fix := strings.ToUpper(key.fix[:1]) + key.fix[1:]
		d.stack.addRisk(project.Risk{Code: key.code, Name: key.name, Cause: d.stack.place(key.path...) + key.cause, Fix: fix})
	}
}

// judgeKeptNetworks refuses to let an edit seem to protect a network that exists, and cannot be changed.
func (d *Deployment) judgeKeptNetworks(ctx context.Context, source *Source) {
	const encrypted = "encrypted"
	isEncrypted := func(options map[string]string) bool {
		value, isSet := options[encrypted]
		return isSet && value != "false"
	}

	for key, wanted := range sorted(d.stack.Networks) {
		becomesInternal := wanted.Internal && source.edits("networks", key, "internal")
		becomesEncrypted := isEncrypted(wanted.Options) && source.edits("networks", key, "driver_opts", encrypted)
		if wanted.External || !becomesInternal && !becomesEncrypted {
			continue
		}

		found, err := d.NetworkInspect(ctx, wanted.Name, client.NetworkInspectOptions{})
		if err != nil {
			continue // It is new. If the request has failed, the plan still says what the network keeps.
		}

		var lacking string
		switch {
		case becomesInternal && !found.Network.Internal:
			lacking = "internal"
		case becomesEncrypted && !isEncrypted(found.Network.Options):
			lacking = encrypted
		default:
			continue
		}
		cause := fmt.Sprintf("network %s would not become %s, because a network cannot be changed", wanted.Name, lacking)
		d.stack.addRisk(project.Risk{Code: project.RiskKeptNetwork, Name: wanted.Name, Cause: cause, Fix: "Give it another name"})
	}
}

// edits reports whether the files have another value at a path than the deployed ones. It is false where that is not known: without a
// record, and for a key that only an included or extended file has.
func (s *Source) edits(path ...string) bool {
	deployed := s.app.deployedFrom
	if len(deployed.Files) == 0 || deployed.Outdated {
		return false
	}

	var before, after any
	for _, f := range deployed.Files {
		if value, isWritten := valueAt([]byte(f.Text), path); isWritten {
			before = value
		}
	}
	for _, f := range s.files {
		if value, isWritten := valueAt(f.Text, path); isWritten {
			after = value
		}
	}
	return !reflect.DeepEqual(before, after)
}

// valueAt follows a path of keys and list indexes in a file as it is written. A key without a value has an empty one.
func valueAt(text []byte, path []string) (value any, isWritten bool) {
	_ = yaml.Unmarshal(text, &value) // A reader has accepted it.

	for _, key := range path {
		list, _ := value.([]any)
		if index, err := strconv.Atoi(key); err == nil && index >= 0 && index < len(list) {
			value = list[index]
		} else if value, isWritten = object(value)[key]; !isWritten {
			return nil, false
		}
	}

	if value == nil {
		return "", true
	}
	return value, true
}
