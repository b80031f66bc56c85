package stack

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/runtime/shellquote"
)

// This file applies the rule that a deploy changes only the credentials that its author has changed. variables.Memory has the rule.
// The files are first read as they are. If a variable is to keep its deployed value, they are read again with that.

// valueDecision is what the rule makes of a deploy's offers.
type valueDecision struct {
	*offerFinder
	allowed []string

	// held keep their deployed values. outdated are those among them whose source has missed a change.
	held, outdated []offer
	// rotated replace the values of "skein env set".
	rotated map[variables.Named]bool
	// ignored names those that would, if CI had ever deployed them.
	ignored []string
	risks   map[string]project.Risk // by name
}

// keepCredentials gives each credential that a deploy lacks its deployed value, even in the place of a default.
func (s *Source) keepCredentials(stack string) {
	if s.preview != nil {
		return
	}

	deployed := s.deployedValues(stack)
	for name := range deployed.uses {
		if s.supplies(name) {
			continue
		}
		if value := deployed.ofVariable(name, ""); value.isGuarded() {
			s.reading.kept[name] = value.text
		}
	}
}

// decideValues may replace the deployment's stack. A preview takes its values as they come: nobody can allow anything for one.
func (d *Deployment) decideValues(ctx context.Context, source *Source) (err error) {
	if source.preview != nil || !source.app.takesSource {
		return nil
	}

	decision := valueDecision{offerFinder: d.newOfferFinder(source), allowed: d.Allow, rotated: map[variables.Named]bool{}, risks: map[string]project.Risk{}}
	offers := slices.Concat(decision.ofVariables(ctx), decision.ofKeys(ctx))
	inForce := decision.judge(offers)
	decision.judgeDeletedLines()
	inForce = append(inForce, decision.ofSecrets(ctx)...)

	if decision.changeReading(inForce) {
		if d.stack, err = d.read(ctx, source, d.Name, io.Discard); err != nil {
			return err
		}
	}
	decision.holdKeys(d.stack)
	decision.report(d.stack)

	d.supply = &project.Supply{After: source.app.deployedFrom.Deploy, Values: supplyOf(d.stack, inForce, decision.rotated)}
	return nil
}

// judge returns the offers that the deploy puts into force. Those with a risk are among them, since a plan that asks shows what it would do.
func (v *valueDecision) judge(offers []offer) (inForce []offer) {
	isOutdated := map[string]bool{} // by source
	var settings []offer
	for _, o := range offers {
		// CI makes an empty variable of each secret that it does not know.
		isBlankInCI := v.inCI && o.Text == "" && o.deployed.isProtected

		switch {
		case !o.deployed.isKnown, o.Text == o.deployed.text:
			inForce = append(inForce, o)
		case v.app.stores(o.Name):
			if v.rotatesStored(o) {
				v.rotated[o.Named] = true
				inForce = append(inForce, o)
			}
		case o.isUnused, o.Text == "" && v.hasMoved(o.Name, o.deployed.text, o.readers):
			inForce = append(inForce, o)
		case !o.deployed.isGuarded() && !isBlankInCI:
			settings = append(settings, o)
		case v.isDefault(o):
			v.held = append(v.held, o)
		case v.applies(o):
			inForce = append(inForce, o)
		default:
			v.holdOutdated(o)
			for _, id := range o.Sources {
				isOutdated[id] = isOutdated[id] || o.deployed.isCredential
			}
		}
	}

	// A key comes with its account or its bucket, so a file that has missed the one has missed the other.
	for _, o := range settings {
		if isOutdated[firstOf(o.Sources)] && v.isReplacedByOthers(o) && !slices.Contains(v.allowed, o.Name) {
			v.holdOutdated(o)
		} else {
			inForce = append(inForce, o)
		}
	}
	return inForce
}

func firstOf(texts []string) string {
	if len(texts) == 0 {
		return ""
	}
	return texts[0]
}

func (v *valueDecision) holdOutdated(o offer) {
	v.held = append(v.held, o)
	v.outdated = append(v.outdated, o)
}

// rotatesStored lets the vault of CI stay the place where keys are changed. On a laptop, the file beside a stored value is for development.
func (v *valueDecision) rotatesStored(o offer) bool {
	if !v.inCI || !o.deployed.isCredential || v.isDefault(o) {
		return false
	}

	// The first value of a pipeline may be a dummy for its builds, or a rotation. Only its author can tell.
	verdict := v.deployed.memory.Judge(o.Offer, o.deployed.text)
	if verdict == variables.Foreign && !slices.Contains(v.allowed, o.Name) {
		v.ignored = append(v.ignored, o.Name)
		return false
	}
	return verdict == variables.Changed || verdict == variables.Foreign
}

// isDefault reports whether a source only repeats the Compose file's default, as a copy of .env.example does.
func (v *valueDecision) isDefault(o offer) bool {
	if o.Kind != project.KindVariable || o.Text == "" || slices.Contains(v.allowed, o.Name) {
		return false
	}
	return slices.ContainsFunc(v.deployed.uses[o.Name], func(use project.Use) bool { return variables.IsDefault(use, o.Name, o.Text) })
}

// applies reports whether an offer replaces a guarded value, and notes the risk if that needs consent.
func (v *valueDecision) applies(o offer) bool {
	verdict := v.deployed.memory.Judge(o.Offer, o.deployed.text)
	switch {
	case v.isText() && o.Text != "": // Somebody has just typed it.
	case verdict == variables.Outdated:
		return slices.Contains(v.allowed, o.Name)
	case verdict == variables.Changed && o.gitFailure != nil:
		v.git.miss(o.gitFailure, "%s would get its value from %s, committed or not", o.Name, o.from)
	case verdict != variables.Changed:
		v.addRisk(o.Name, fmt.Sprintf("the %s %s would %s", nounOf(o), o.Name, verdict.Describe(o.from)), fixFor(o))
	}
	return true
}

func nounOf(o offer) string {
	if o.deployed.isCredential {
		return "credential"
	}
	return "variable"
}

func fixFor(o offer) string {
	switch {
	case o.Text == "" && o.Kind == project.KindEnvFileKey:
		return "Give it its value there"
	case o.Text == "":
		return "Give it its value there, or leave it out to keep the deployed one"
	case o.Kind == project.KindEnvFileKey:
		return `To keep the deployed value, put it there, or have it stored with "skein env set"`
	case o.isFromShell:
		return "To keep the deployed value, unset the variable. To change it, give the new value again with --allow"
	}
	return `To keep the deployed value, leave the variable out there, or have that value stored with "skein env set"`
}

// isReplacedByOthers reports whether a setting is unchanged in its source. After "DEBUG=1 skein deploy", the folder's own shell has
// replaced it, and the file's value must return.
func (v *valueDecision) isReplacedByOthers(o offer) bool {
	memory := v.deployed.memory
	isOwnOverride := memory.LastHad(v.sourceID(sourceShell), o.Named, o.deployed.text)
	return memory.Judge(o.Offer, o.deployed.text) == variables.Outdated && !isOwnOverride
}

// addRisk keeps the first risk of each name.
func (v *valueDecision) addRisk(name, cause, fix string) {
	if _, exists := v.risks[name]; !exists {
		v.risks[name] = project.Risk{Code: project.RiskLostCredential, Name: name, Cause: cause, Fix: fix}
	}
}

// judgeDeletedLines finds the credentials that a service's env_file no longer has. If the Compose files drop that file, they mean it.
func (v *valueDecision) judgeDeletedLines() {
	for _, source := range v.keySources() {
		spec := v.stack.Services[source.service]
		_, isReadByDocker := v.stack.dockerEnvFiles[source.service]
		wanted := v.reading.ownEnvironments[spec.Name]

		for key, text := range sorted(v.deployed.environment(spec.Name)) {
			_, isWanted := wanted[key]
			if isWanted || v.app.stores(key) || v.declares(spec.Name, key) {
				continue
			}

			// Docker's reader records no keys of env files. They are those that the recorded environment lacks.
			former, isRecorded := v.deployed.formerUseAt[place{spec.Name, key}]
			wasThere := former.File == source.names[0] || isReadByDocker && !isRecorded && v.app.hasCurrentFiles()
			name := variables.OfEnvFile(strings.Join(source.names, ","), key)
			if !wasThere || !v.deployed.ofKey(name, []string{spec.Name}, "").isGuarded() || v.hasMoved(key, text, []string{source.service}) {
				continue
			}

			v.addRisk(key, fmt.Sprintf("service %s would lose the credential %s, because %s has no value for it", spec.Name, key, strings.Join(source.names, " or ")),
				fmt.Sprintf(`Put it back, or remove it first with "skein env unset --stack %s %s"`, shellquote.Word(v.stack.Name), shellquote.Word(key)))
		}
	}
}

// hasMoved reports whether services still get the value of an env_file's key: under a new key, from a secret, or by KEY_FILE.
func (v *valueDecision) hasMoved(key, text string, services []string) bool {
	for _, service := range services {
		spec := v.stack.Services[service]
		wanted := v.reading.ownEnvironments[spec.Name]
		before := v.deployed.environment(spec.Name)

		isRenamed := false
		for other, value := range wanted {
			isRenamed = isRenamed || value == text && before[other] != text
		}
		if !isRenamed && wanted[key+"_FILE"] == "" && !v.stack.hasSecretWith(spec, text) {
			return false
		}
	}
	return len(services) > 0
}

// changeReading reports whether the next reading of the files will differ.
func (v *valueDecision) changeReading(inForce []offer) bool {
	v.heldVariables = map[string]string{}
	for _, o := range v.held {
		if o.Kind == project.KindVariable {
			v.heldVariables[o.Name] = o.deployed.text
		}
	}
	for _, o := range inForce {
		if v.rotated[o.Named] {
			v.app.set[o.Name] = o.Text
		}
	}
	return len(v.heldVariables)+len(v.rotated) > 0
}

func (v *valueDecision) holdKeys(stack *Stack) {
	byService := map[string]map[string]string{}
	for _, o := range v.held {
		for _, service := range o.readers {
			if byService[service] == nil {
				byService[service] = map[string]string{}
			}
			byService[service][o.Name] = o.deployed.text
		}
	}

	for service, values := range byService {
		if spec := stack.Services[service]; spec != nil {
			variables.WriteEnvironment(spec, values)
		}
	}
}

func (v *valueDecision) report(stack *Stack) {
	for _, risk := range sorted(v.risks) {
		stack.addRisk(risk)
	}

	say := func(severity project.Severity, format string, args ...any) {
		stack.notices = append(stack.notices, project.PlanNotice{Severity: severity, Text: fmt.Sprintf(format, args...)})
	}

	namesBySource := map[string][]string{}
	for _, o := range v.outdated {
		namesBySource[o.from] = append(namesBySource[o.from], o.Name)
	}
	for from, names := range sorted(namesBySource) {
		say(project.Warns, "%s is outdated, so the deployed value of %s stays. To replace it, pass --allow %s", from, listOf(names, ", "), listOf(names, " --allow "))
	}

	var rotated []string
	for name := range v.rotated {
		rotated = append(rotated, name.Name)
	}
	if len(rotated) > 0 {
		say(project.Informs, `%s: this job has a new value, which replaces the one from "skein env set"`, listOf(rotated, ", "))
	}
	if len(v.ignored) > 0 {
		say(project.Informs, "if this job's value is meant to replace the stored one, pass --allow %s once", listOf(v.ignored, " --allow "))
	}
}

func listOf(names []string, separator string) string {
	return fmt.Sprintf("%.1000s", strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), separator))
}
