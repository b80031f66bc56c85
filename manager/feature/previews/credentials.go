package previews

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/preview"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
)

const maxSharedCredentials = 200

var validCredentialName = regexp.MustCompile(`^([\w.-]+|(secret|config|file|command):\PC+)$`)

func (s Previews) listCredentials(_ context.Context, r feature.Request) ([]preview.SharedCredential, error) {
	shared := []preview.SharedCredential{}
	err := s.Store.View(func(tx store.ReadTx) {
		shared = append(shared, previewstate.SharedCredentials.Get(tx, r.Ref).Value...)
	})
	return shared, err
}

func (s Previews) allowCredentials(ctx context.Context, r feature.Request, change preview.CredentialChange) ([]preview.SharedCredential, error) {
	for i, name := range slices.Concat(change.Allow, change.Revoke) {
		// The error does not quote the name: somebody may have typed NAME=VALUE.
		if len(name) > 300 || !validCredentialName.MatchString(name) {
			return nil, errkind.Invalid("name %d is not that of a credential: want a variable's name, secret:NAME, config:NAME, file:PATH or command:SERVICE", i+1)
		}
	}
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		if p, isPreview := previewstate.Get(tx, r.Ref); isPreview {
			return errkind.Invalid("%s is a preview: credentials are allowed for all previews of its stack, %s", p.Stack, p.Of)
		}
		if len(change.Allow) > 0 && servicesByStack(tx)[r.Ref] == nil {
			return errkind.NotFound(`there is no stack %.200q: "skein stack ls" lists them`, r.Ref)
		}
		doc := previewstate.SharedCredentials.Get(tx, r.Ref)
		shared, err := changeShared(doc.Value, change, r.Author.String())
		if err != nil {
			return err
		}
		tx.Add(previewstate.SharedCredentials.Expect(r.Ref, doc.Version))
		if len(shared) == 0 {
			tx.Add(previewstate.SharedCredentials.Delete(r.Ref))
		} else {
			tx.Add(previewstate.SharedCredentials.Put(r.Ref, shared))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.listCredentials(ctx, r)
}

// changeShared keeps the list sorted by name.
func changeShared(shared []preview.SharedCredential, change preview.CredentialChange, author string) ([]preview.SharedCredential, error) {
	byName := func(c preview.SharedCredential, name string) int { return strings.Compare(c.Name, name) }
	for _, name := range change.Revoke {
		i, found := slices.BinarySearchFunc(shared, name, byName)
		if !found {
			return nil, errkind.NotFound(`%s was not allowed: "skein preview allow STACK" lists what is`, name)
		}
		shared = slices.Delete(shared, i, i+1)
	}
	for _, name := range change.Allow {
		if i, found := slices.BinarySearchFunc(shared, name, byName); !found {
			shared = slices.Insert(shared, i, preview.SharedCredential{Name: name, Author: author, Time: time.Now().UTC()})
		}
		if len(shared) > maxSharedCredentials {
			return nil, errkind.Invalid("a stack can allow at most %d credentials: revoke some", maxSharedCredentials)
		}
	}
	return shared, nil
}
