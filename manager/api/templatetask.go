package api

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template/parse"
)

// TemplateTask is what templates know of the task that they are filled in for.
type TemplateTask struct {
	ID   string
	Slot uint64 // 0: of a global service; its node's id stands for it

	ServiceID, ServiceName string
	ServiceLabels          map[string]string

	NodeID, Hostname, Architecture, OS string
}

// slotNumber is the slot as a number. Templates reach it by numberSlots only.
const slotNumber = "slot as a number"

// Name is the task's: of its service, slot and id.
func (t *TemplateTask) Name() string { return t.ServiceName + "." + t.slot() + "." + t.ID }

func (t *TemplateTask) slot() string {
	if t.Slot == 0 {
		return t.NodeID
	}
	return strconv.FormatUint(t.Slot, 10)
}

// Values are for ExpandTemplate.
func (t *TemplateTask) Values() map[string]any {
	type m = map[string]any
	number := any(t.Slot)
	if t.Slot == 0 {
		number = t.NodeID
	}
	return m{
		"Service": m{"ID": t.ServiceID, "Name": t.ServiceName, "Labels": t.ServiceLabels},
		"Node":    m{"ID": t.NodeID, "Hostname": t.Hostname, "Platform": m{"Architecture": t.Architecture, "OS": t.OS}},
		"Task":    m{"ID": t.ID, "Slot": t.slot(), slotNumber: number, "Name": t.Name()},
	}
}

// numberSlots has .Task.Slot be a number where a command compares it with one or prints it as one. It is text, as in swarm, but templates that
// were written for a number go on working.
func numberSlots(command []parse.Node) {
	if len(command) == 0 {
		return
	}
	function, ok := command[0].(*parse.IdentifierNode)
	if !ok {
		return
	}
	operands := command[1:]
	var numeric func(i int) bool
	switch function.Ident {
	case "eq", "ne", "lt", "le", "gt", "ge":
		numbers := slices.ContainsFunc(operands, func(n parse.Node) bool { return n.Type() == parse.NodeNumber })
		numeric = func(int) bool { return numbers }
	case "printf":
		verbs := numericOperands(operands)
		numeric = func(i int) bool { return i > 0 && i <= len(verbs) && verbs[i-1] }
	default:
		return
	}
	for i, n := range operands {
		if f, ok := n.(*parse.FieldNode); ok && numeric(i) && slices.Equal(f.Ident, []string{"Task", "Slot"}) {
			f.Ident = []string{"Task", slotNumber}
		}
	}
}

var formatVerb = regexp.MustCompile(`%[^a-zA-Z%]*([a-zA-Z%])`)

// numericOperands tells which operands the format, the first of them, prints as numbers.
func numericOperands(operands []parse.Node) []bool {
	if len(operands) == 0 {
		return nil
	}
	format, ok := operands[0].(*parse.StringNode)
	if !ok {
		return nil
	}
	var out []bool
	for _, verb := range formatVerb.FindAllStringSubmatch(format.Text, -1) {
		if verb[1] != "%" {
			out = append(out, strings.Contains("bcdoOxXU", verb[1]))
		}
	}
	return out
}
