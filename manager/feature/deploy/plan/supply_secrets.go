package plan

import (
	"bytes"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// This file decides whether a secret gets the content that a deploy brings.

// decideSecret returns a secret as the deploy writes it. One without content keeps the deployed one.
func (p *planner) decideSecret(want swarm.SecretSpec) swarm.SecretSpec {
	isRestored := slices.ContainsFunc(p.RestoreSecrets, func(name string) bool { return p.namesSecret(name, want) })
	if isRestored || p.isFedByRotated(want.Name) {
		return want
	}

	have := p.findData(store.KindSecret, want.Name)
	if have == nil {
		return p.decideRemovedSecret(want)
	}
	if p.before.Data[have.Id].Name == "" || bytes.Equal(want.Data, have.Data) {
		return want
	}

	// A secret cannot be empty, so nobody can allow that.
	if len(want.Data) == 0 {
		if p.dropOffer(want.Name) {
			p.Event(project.Warns, "secret %s keeps its content, because its file is empty", want.Name)
		}
		return want
	}

	verdict := p.judgeSecretFile(want.Name, have.Data)
	isRetired := p.read(func(tx store.ReadTx) bool { return versions.Retired(tx, have, want.Data) })

	// A secret's file goes back with its code, so it must come again with the next release.
	wasTakenBack := p.read(func(tx store.ReadTx) bool { return versions.WasTakenBack(tx, have, want.Data) })
	if verdict == variables.Outdated && wasTakenBack {
		verdict = variables.Changed
	}

	if p.keepsSecret(want.Name, verdict, isRetired) {
		want.Data = nil
	}
	return want
}

// decideRemovedSecret judges by the content that "stack rm" has set aside. That may be the only copy of a database's password.
func (p *planner) decideRemovedSecret(want swarm.SecretSpec) swarm.SecretSpec {
	var last []byte
	p.view(func(tx store.ReadTx) {
		// The newer content went with the secret, so there is none to keep.
		if versions.RetiredBeforeRemoval(tx, p.Stack, want.Name, want.Data) {
			p.facts.RetiredSecrets = append(p.facts.RetiredSecrets, want.Name)
		} else if aside, found := versions.FindAside(tx, p.Stack, store.KindSecret, want.Name); found {
			last = aside.Content(tx)
		}
	})

	if last != nil && p.keepsSecret(want.Name, p.judgeSecretFile(want.Name, last), false) {
		want.Data = last
	}
	return want
}

// keepsSecret acts on the verdict about a secret's file. isRetired says that somebody has replaced that content by hand.
func (p *planner) keepsSecret(secret string, verdict variables.Verdict, isRetired bool) bool {
	switch {
	case verdict == variables.Outdated && slices.Contains(p.Client.Allow, secret):
	case verdict == variables.Outdated, isRetired:
		p.Event(project.Warns, "secret %s keeps its content: this project has one that was replaced since. To bring that back, deploy with --restore-secret %[1]s", secret)
		p.dropOffer(secret)
		return true
	case verdict != variables.Changed && verdict != variables.Unchanged:
		p.facts.ReplacedSecrets = append(p.facts.ReplacedSecrets, review.ReplacedSecret{Name: secret, Verdict: verdict})
	}
	return false
}

// judgeSecretFile calls each new content a change if it is from no file, or if there is nothing to protect.
func (p *planner) judgeSecretFile(secret string, deployed []byte) variables.Verdict {
	i := p.indexOfOffer(secret)
	if i < 0 || !p.isGated() || !p.supplied.memory.Protects(variables.OfSecret(secret), string(deployed)) {
		return variables.Changed
	}
	return p.supplied.memory.Judge(p.supplied.offers[i], string(deployed))
}

func (p *planner) indexOfOffer(secret string) int {
	return slices.IndexFunc(p.supplied.offers, func(o variables.Offer) bool { return o.Named == variables.OfSecret(secret) })
}

// dropOffer keeps a file's content out of the memory, since it is not deployed. It reports whether the secret has a file.
func (p *planner) dropOffer(secret string) bool {
	i := p.indexOfOffer(secret)
	if i >= 0 {
		p.supplied.offers = slices.Delete(p.supplied.offers, i, i+1)
	}
	return i >= 0
}

// isFedByRotated reports whether CI replaces the stored variable of a secret. The secret must then follow, also to an earlier content.
func (p *planner) isFedByRotated(secret string) bool {
	if len(p.supplied.rotated) == 0 {
		return false
	}

	for _, use := range p.Source.Uses {
		if use.Kind != project.UseSecret || use.Object != secret {
			continue
		}
		for _, name := range variables.NamesIn(use) {
			if _, isRotated := p.supplied.rotated[name]; isRotated {
				return true
			}
		}
	}
	return false
}
