package volumes_test

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/volumes"
)

// A step deploys a stack with the folder (+), does so below level 10 (~), deploys it without the folder (=), or removes it (-).
func TestWhichStackHasAFolder(t *testing.T) {
	for steps, want := range map[string]string{
		"+prod +beta":                   "prod",
		"=beta +prod +beta":             "prod",
		"+prod +beta =beta":             "prod",
		"+prod +beta -beta -prod":       "prod",
		"+prod +beta =prod":             "beta",
		"+prod +beta -prod":             "beta",
		"+prod +beta -prod +prod":       "prod",
		"+prod +beta -prod +beta +prod": "beta",
		"+prod -prod +beta":             "beta",
		"~prod ~beta +beta":             "prod",
	} {
		b := newBlog(t)
		removals := map[string]int{} // The id of a removed service cannot be used again.
		for step := range strings.FieldsSeq(steps) {
			verb, stack := step[0], step[1:]
			s := blogService(stack+strings.Repeat("x", removals[stack]), confFolder)
			s.Labels[api.StackLabel] = stack
			switch verb {
			case '-':
				b.play("service-rm " + s.Name)
				removals[stack]++
				continue
			case '=':
				s.TaskTemplate.ContainerSpec.Mounts = nil
				b.put(s)
				continue
			case '+':
				var owner string
				b.read(func(_ store.ReadTx, k *volumes.Catalog) { owner = k.OwnerAfterDeploy(stack, confFolder.Source) })
				b.commit(volumes.RecordFolder(owner, confFolder.Source))
			}
			b.put(s)
			b.reach(b.run(s.Name, "a", confFound("x", false)), api.TaskFailed)
		}
		b.read(func(_ store.ReadTx, k *volumes.Catalog) {
			if got := k.List()[0].Stack; got != want {
				t.Errorf("%s: got %q, want %q", steps, got, want)
			}
		})
	}
}
