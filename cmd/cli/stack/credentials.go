package stack

import (
	"io"

	"skein/cmd/cli/output"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
)

// confidential returns the values to hide in what the client says about the files, as far as it has read them.
func (d *Deployment) confidential(source *Source) *redact.Values {
	values := &redact.Values{Public: []string{d.Name, source.dir}}
	values.AddSet(source.app.set)
	values.AddVariables(source.app.deployedFrom.Values)
	// The shell has many variables that the files do not use.
	all, used := source.values(), map[string]string{}
	for _, use := range source.reading.uses {
		for _, name := range variables.NamesIn(use.Use) {
			used[name] = all[name]
		}
	}
	values.AddVariables(used)
	for _, file := range source.located {
		values.Public = append(values.Public, file.Name)
	}
	for _, s := range source.app.services {
		values.AddPublic(&s.Spec)
	}
	for _, spec := range orZero(d.stack).Services {
		values.AddPublic(spec)
	}
	return values
}

// hidingWriter prints notices about the files without the values of their variables. Each write must be whole notices.
type hidingWriter struct {
	deployment *Deployment
	source     *Source
}

func (w hidingWriter) Write(text []byte) (int, error) {
	hidden := w.deployment.confidential(w.source).Message(string(text))

	// Wrapping comes second: a value that is broken over two lines would not be found.
	if _, err := io.WriteString(output.Wrapped(w.deployment.cli.Err()), hidden); err != nil {
		return 0, err
	}
	return len(text), nil
}
