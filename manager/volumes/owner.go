package volumes

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

// StackOf returns the stack that a copy belongs to. Several stacks may write to one project folder: it stays with the one that has it
// for as long as that writes to it, and otherwise goes to the stack of its oldest writer.
func (c *Catalog) StackOf(cp *Copy) string {
	if cp.Kind != volume.Bind || !c.IsFolder(cp.Name) {
		return cp.Stack
	}
	recorded := folders.Get(c.tx, prefixOf(cp.Name)).Value.Stack
	isOfRecorded := func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] == recorded }
	if slices.ContainsFunc(c.Users(cp), isOfRecorded) {
		return recorded // The usual case needs no search of all services.
	}
	return cmp.Or(c.ownerAmongWriters(cp.Name, recorded), recorded)
}

// OwnerAfterDeploy returns the stack that has a folder once a stack is deployed with it.
func (c *Catalog) OwnerAfterDeploy(stack, path string) string {
	recorded := folders.Get(c.tx, prefixOf(path)).Value.Stack
	if recorded == stack {
		return stack // Removing a stack and deploying it again must not give its folder away.
	}
	return cmp.Or(c.ownerAmongWriters(path, recorded), stack)
}

// ownerAmongWriters returns "" if no stack writes to a folder.
func (c *Catalog) ownerAmongWriters(path, recorded string) string {
	stacks := c.StacksWritingTo(path)
	if slices.Contains(stacks, recorded) {
		return recorded
	}
	for _, stack := range stacks {
		if _, isPreview := previewstate.Get(c.tx, stack); !isPreview {
			return stack
		}
	}
	return ""
}

// StacksWritingTo returns the stacks whose services bind a path writable, that of the oldest service first.
func (c *Catalog) StacksWritingTo(path string) (stacks []string) {
	var writers []*store.Service
	for _, svc := range c.tx.Services() {
		if slices.ContainsFunc(Needs(svc.Spec, svc.Id, 1), func(n Need) bool { return n.Name == path && n.Writes }) {
			writers = append(writers, svc)
		}
	}
	for _, svc := range OldestFirst(writers) {
		if stack := svc.Spec.Labels[api.StackLabel]; stack != "" && !slices.Contains(stacks, stack) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
