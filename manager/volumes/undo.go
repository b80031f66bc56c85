package volumes

import (
	"cmp"
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// WithCompanions completes a person's request to switch a spare in. It finds the spare's node, and adds the volumes of the same tasks that
// were put aside or restored with it: a database that went back without its WAL would be damaged.
func (c *Catalog) WithCompanions(r volume.Request) ([]volume.Request, error) {
	if r.Spare == "" {
		return []volume.Request{r}, nil
	}
	of, _, isKept := volume.ParseKeptName(r.Spare)
	if !c.isKnown(r.Name) && of != r.Name && len(c.servicesOf(r.Name, nil)) == 0 {
		return nil, errkind.NotFound(`no node of the cluster has a volume %.200s: see "skein volume ls --cluster"`, r.Name)
	}
	if r.Node == "" {
		spares := c.Copies(r.Spare)
		if len(spares) == 0 {
			return nil, errkind.NotFound(`no node of the cluster has a spare %.200s: see "skein volume history %s"`, r.Spare, shellquote.Word(r.Name))
		}
		if len(spares) > 1 {
			return nil, errkind.Invalid("the spare %s is on the %s: name one", r.Spare, c.hosts(spares))
		}
		r.Node = spares[0].Node
	}
	node, err := c.tx.FindNode(r.Node)
	if err != nil {
		return nil, err
	}
	requests := []volume.Request{r}
	// Spares keep the name that their volume had when they were made.
	presentNames := c.PresentNames()
	if present := presentNames[r.Name]; present != "" && of == r.Name {
		return nil, errkind.Conflict(`volume %s is called %s now: run "skein volume adopt --spare %s %s"`, r.Name, present, shellquote.Word(r.Spare), shellquote.Word(present))
	}
	if !isKept || cmp.Or(presentNames[of], of) != r.Name {
		return requests, nil
	}
	suffix := strings.TrimPrefix(r.Spare, of)
	for _, cp := range c.OfNode(node.Id) {
		nameThen, isOfSameMoment := strings.CutSuffix(cp.Name, suffix)
		name := cmp.Or(presentNames[nameThen], nameThen)
		isNested := IsInside(name, r.Name) || IsInside(r.Name, name) // One command never makes spares of both.
		if isOfSameMoment && name != r.Name && !isNested && c.areUsedTogether(r.Name, name) {
			companion := r
			companion.Name = name
			companion.Spare = cp.Name
			requests = append(requests, companion)
		}
	}
	return requests, nil
}

// areUsedTogether reports whether one slot of a service has started on both volumes.
func (c *Catalog) areUsedTogether(a, b string) bool {
	others := c.Data(b)
	for _, cp := range c.Data(a) {
		for service, slots := range cp.Users {
			for _, slot := range slots {
				if slices.ContainsFunc(others, func(other *Copy) bool { return slices.Contains(other.Users[service], slot) }) {
					return true
				}
			}
		}
	}
	return false
}
