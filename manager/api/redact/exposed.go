package redact

import "encoding/json"

// QueryTemplates is sent with each request for Exposed. Without it, a leader of 0.16.0 responds with a list of values.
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

// AddExposed adds the leader's response.
func (v *Values) AddExposed(response []byte) error {
	var exposed Exposed
	if err := json.Unmarshal(response, &exposed); err != nil {
		return err
	}

	v.Confidential = append(v.Confidential, exposed.Confidential...)
	for _, template := range exposed.Templates {
		v.AddTemplate(template)
	}
	return nil
}
