package stack

import (
	"io"
	"maps"
	"os"

	"skein/cmd/cli/output"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
)

// confidential returns the values to hide in what the client says about the files, as far as it has read them.
func (d *Deployment) confidential(source *Source) *redact.Values {
	values := &redact.Values{Public: []string{d.Name, source.dir}}
	values.AddVariables(source.app.set)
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

	ofEnvFiles := variables.EnvFileKeys{}
	ofEnvFiles.Add(orZero(orZero(d.stack).source).Uses)
	for _, spec := range orZero(d.stack).Services {
		values.AddVariables(ofEnvFiles.ValuesIn(spec))
		values.AddPublic(spec)
	}
	values.Public = append(values.Public, d.visibleImages...)
	return values
}

// confidentialInBuild returns the values to hide in the progress of a build, whose steps can print all that they are given.
func (d *Deployment) confidentialInBuild(source *Source, b build) *redact.Values {
	values := d.confidential(source)

	// The context may have .env, with variables that the Compose files do not use.
	ofFiles := maps.Clone(source.reading.folder)
	maps.DeleteFunc(ofFiles, func(name, value string) bool { return os.Getenv(name) == value })
	values.AddVariables(ofFiles)

	for name, value := range b.Args { // A file may spell out a token.
		values.AddEnvironment([]string{name + "=" + value})
	}
	for _, content := range b.env {
		values.AddSecret([]byte(content))
	}
	for _, file := range b.secretFiles {
		content, _ := os.ReadFile(file) // The build reports a file that it cannot read.
		values.AddSecret(content)
	}
	return values
}

// buildHider hides values in the progress of a build, and notes its images for the deploy's error.
type buildHider struct {
	*redact.Values
	deployment *Deployment
}

func (h buildHider) AddImage(name string) {
	h.Values.AddImage(name)
	h.deployment.visibleImages = append(h.deployment.visibleImages, name)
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
