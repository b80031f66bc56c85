package redact

import (
	"bytes"
	"encoding/json"
)

// QueryTemplates is the parameter with which a node asks the leader for Exposed, and not only for a list of values.
const QueryTemplates = "templates"

// Exposed is what a node needs to hide a stack's values from readers.
type Exposed struct {
	Confidential []string
	Templates    []Template
}

// Exposed leaves out the templates of the environment, of which readers get only the names.
func (v *Values) Exposed() Exposed {
	exposed := Exposed{Confidential: v.Confidential}
	for _, template := range v.templates {
		if template.Section != InEnv {
			exposed.Templates = append(exposed.Templates, template)
		}
	}
	return exposed
}

// AddExposed adds the leader's response. A leader of the previous release ignores QueryTemplates, and sends a list of values.
func (v *Values) AddExposed(response []byte) error {
	var exposed Exposed
	var target any = &exposed
	if bytes.HasPrefix(response, []byte("[")) {
		target = &exposed.Confidential
	}
	if err := json.Unmarshal(response, target); err != nil {
		return err
	}

	v.Confidential = append(v.Confidential, exposed.Confidential...)
	for _, template := range exposed.Templates {
		v.AddTemplate(template)
	}
	return nil
}
