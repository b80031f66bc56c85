package redact

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/errkind"
)

const (
	// minValue leaves out values of variables such as "true" and "8000", which are no secrets and occur in much else.
	minValue = 6
	// minLiteral is the same for a password that is only known from a task's environment. Shorter ones are often words, such as "postgres".
	minLiteral = 10
	// minSecret is the same for a line of a secret.
	minSecret = 4
	// minCut is the least length at which a refusal cuts a text that it quotes.
	minCut = 60
)

// Values hides the confidential values of one stack. The zero value knows none, and only guesses.
// Add all that is known before the first text is hidden. It is not for concurrent use.
type Values struct {
	// Confidential has the present and earlier values from outside the Compose files, the oldest first. They are searched for in all text,
	// so short values and plain words are not among them. Templates hide those in specs.
	Confidential []string
	// Public has the stack's names, images, hosts and paths. A message keeps them whole, although a tag or a domain was set.
	Public []string

	ofTasks []string // the passwords and secrets of tasks, which no public name excuses
	finders *finders

	variables      map[string]bool            // the names of variables, which are public too
	plainWords     map[string]bool            // values of variables that were left out of Confidential
	feeders        map[string]map[string]bool // by the key of an environment, the variables that the files put there
	credentials    map[string]bool            // the names of variables that are credentials by their places
	templates      []Template
	knownTemplates map[string]bool
	shapes         map[Place][]shape
}

type finders struct{ confidential, public, ofTasks finder }

// AddVariables adds variables from outside the Compose files: from a shell, an env file or "skein env set".
func (v *Values) AddVariables(variables map[string]string) {
	if v.plainWords == nil {
		v.plainWords = map[string]bool{}
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		v.addVariableName(name)

		switch value := variables[name]; {
		case len(value) < minValue:
		case isPlainWord(name, value):
			v.plainWords[value] = true
		default:
			v.Confidential = append(v.Confidential, value)
		}
	}
}

// addVariableName keeps advice such as "--allow BASIC_AUTH_USER_INFO" usable, although another variable has the value USER_INFO.
func (v *Values) addVariableName(name string) {
	if v.variables == nil {
		v.variables = map[string]bool{}
	}
	v.variables[name] = true
}

// AddEarlier adds values whose names are no longer known, as the oldest. It comes after AddVariables, since earlier releases have
// stored plain words too.
func (v *Values) AddEarlier(values []string) {
	earlier := slices.DeleteFunc(slices.Clone(values), func(value string) bool { return v.plainWords[value] })
	v.Confidential = append(earlier, v.Confidential...)
}

// AddEnvironment adds the credentials of a task, for the texts that it writes.
func (v *Values) AddEnvironment(env []string) {
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if len(value) >= minLiteral && isHiddenWhole(name, value) {
			v.ofTasks = append(v.ofTasks, value)
		}
	}
}

// AddSecret adds the content of a task's secret, which may be a file of variables.
func (v *Values) AddSecret(content []byte) {
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSpace(line)
		if len(line) >= minSecret {
			v.ofTasks = append(v.ofTasks, line)
			v.AddEnvironment([]string{line})
		}
	}
}

// AddPublic adds the names, the image, the hosts and the paths of a service.
func (v *Values) AddPublic(spec *swarm.ServiceSpec) {
	stack := spec.Labels[api.StackLabel]
	v.Public = append(v.Public, stack, spec.Name, strings.TrimPrefix(spec.Name, stack+"_"))
	for key, value := range spec.Labels {
		if isAddressLabel(key) {
			v.Public = append(v.Public, strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		}
	}
	for _, network := range spec.TaskTemplate.Networks {
		v.Public = append(v.Public, network.Target)
	}
	container := spec.TaskTemplate.ContainerSpec
	if container == nil {
		return
	}
	v.Public = append(v.Public, namesOfImage(container.Image)...)
	v.Public = append(v.Public, container.Hostname, container.Dir)
	for _, variable := range container.Env {
		if name, _, hasValue := strings.Cut(variable, "="); hasValue {
			v.addVariableName(name)
		}
	}
	for _, mount := range container.Mounts {
		v.Public = append(v.Public, mount.Source, mount.Target)
	}
	for _, secret := range container.Secrets {
		if secret != nil {
			v.Public = append(v.Public, secret.SecretName)
		}
	}
	for _, config := range container.Configs {
		if config != nil {
			v.Public = append(v.Public, config.ConfigName)
		}
	}
}

// namesOfImage returns an image and its parts, since the errors of a registry name the host, the repository and the tag separately.
func namesOfImage(image string) []string {
	tagged, _, _ := strings.Cut(image, "@")
	_, tag, _ := strings.Cut(path.Base(tagged), ":")
	repository := strings.TrimSuffix(tagged, ":"+tag)
	names := []string{image, tagged, repository, tag}

	if host, name, hasHost := strings.Cut(repository, "/"); hasHost {
		names = append(names, host, name)
	}
	return names
}

func isAddressLabel(key string) bool {
	if !route.IsLabel(key) {
		return false
	}
	_, option := route.SplitLabel(key)
	return key == route.Label || option == "host" || option == "path"
}

// Text hides the values, and whatever else looks like a credential, in what a program has written.
func (v *Values) Text(text string) string {
	return replace(text, append(v.find(text, message), guess(text)...), Hidden)
}

// Message hides the values in a notice or a refusal of Skein's own. It does not guess, since advice such as "--restore-secret NAME" must
// stay readable.
func (v *Values) Message(text string) string {
	found := v.find(text, message)
	// A long quotation may have been cut in the middle of a value.
	for _, quoted := range patterns().quoted.FindAllStringIndex(text, -1) {
		start, end := quoted[0]+1, quoted[1]-1
		begun := v.compiled().confidential.begunAtEnd(text[start:end])
		if end-start >= minCut && begun >= minValue {
			for _, s := range v.outsidePublic(text[start:end], []span{{end - start - begun, end - start}}, message) {
				found = append(found, span{start + s.start, start + s.end})
			}
		}
	}
	return replace(text, found, Hidden)
}

// Error is Message for an error, whose kind and reason stay.
func (v *Values) Error(err error) error {
	if err == nil {
		return nil
	}
	if hidden := v.Message(err.Error()); hidden != err.Error() {
		return errkind.Reword(err, "%s", hidden)
	}
	return err
}

// place is the kind of text in which values are looked for.
type place int

const (
	visible  place = iota // a name, id, number, state, image, host or path: nothing is hidden
	message               // a sentence or a log line: public names stay
	ownLabel              // a label of Skein's, which may list objects: public names stay if they are longer than the value
	freeText              // a command, an environment, an option or a user's label: every value is hidden
)

// find returns where values stand in a text. All hiding by value goes through it.
func (v *Values) find(text string, in place) []span {
	if in == visible {
		return nil
	}
	found := v.compiled().confidential.find(text)
	if in != freeText && len(found) > 0 {
		found = v.outsidePublic(text, found, in)
	}
	return append(found, v.compiled().ofTasks.find(text)...)
}

// outsidePublic drops the spans that lie within a public name. They must be in the order of their ends.
func (v *Values) outsidePublic(text string, found []span, in place) (outside []span) {
	public := merged(v.compiled().public.find(text))
	for _, s := range found {
		for len(public) > 0 && public[0].end < s.end {
			public = public[1:]
		}
		within := len(public) > 0 && public[0].start <= s.start
		if !within || in == ownLabel && public[0] == s {
			outside = append(outside, s)
		}
	}
	return outside
}

func (v *Values) compiled() *finders {
	if v.finders == nil {
		var forms []string
		for _, value := range distinct(v.Confidential) {
			forms = append(forms, spellings(value)...)
		}
		v.finders = &finders{confidential: newFinder(forms), ofTasks: newFinder(v.ofTasks)}
		v.finders.public = v.publicFinder()
	}
	return v.finders
}

// publicFinder leaves out names that are too short to hold a value, or several in a row could cover one.
func (v *Values) publicFinder() finder {
	names := slices.DeleteFunc(distinct(v.Public), func(name string) bool { return len(name) < minValue })

	// A stack may have thousands of variables, and hardly any has a value in its name.
	for name := range v.variables {
		if len(v.finders.confidential.find(name)) > 0 {
			names = append(names, name)
		}
	}
	return newFinder(names)
}
