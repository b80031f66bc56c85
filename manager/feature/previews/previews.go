// Package previews makes previews, lets them sleep and wake, and removes them. See DESIGN.md.
package previews

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/oneoff"
	"skein/manager/api/preview"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

const (
	records     = previewstate.Records
	maxPreviews = 500
)

// validStack leaves room for the names of services, and of the secrets that are made of files.
var validStack = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,45}$`)

// Previews is the feature, with what it needs of others.
type Previews struct {
	feature.Env
	Traffic      func(serviceID string) route.Traffic
	Held         func() <-chan struct{}
	Restore      func(ctx context.Context, stack string, r backup.Restore) (string, error)
	RemoveVolume func(context.Context, volume.Request) (volume.Outcome, error)
}

// Feature returns its routes and its work on the leader.
func (s Previews) Feature() feature.Feature {
	return feature.Feature{
		Name: "previews",
		Lead: func(ctx context.Context) error {
			g, ctx := errgroup.WithContext(ctx)
			g.Go(func() error { return s.watch(ctx) })
			g.Go(func() error { return feature.Each(ctx, s.Store, beingRemoved, s.remove) })
			return g.Wait()
		},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListPreviews, s.list),
			endpoint.BindBody(endpoint.OpenPreview, s.open),
			endpoint.BindBody(endpoint.SeedPreview, s.seed),
			endpoint.Bind(endpoint.RemovePreview, s.end),
			endpoint.Bind(endpoint.ListPreviewCredentials, s.listCredentials),
			endpoint.BindBody(endpoint.AllowPreviewCredentials, s.allowCredentials),
		),
	}
}

func servicesByStack(tx store.ReadTx) map[string][]*store.Service {
	byStack := map[string][]*store.Service{}
	for _, svc := range tx.Services() {
		if oneoff.Is(svc.Spec) {
			continue
		}
		stack := svc.Spec.Labels[api.StackLabel]
		byStack[stack] = append(byStack[stack], svc)
	}
	return byStack
}

func (s Previews) list(context.Context, feature.Request) ([]preview.Preview, error) {
	list := []preview.Preview{}
	err := s.Store.View(func(tx store.ReadTx) {
		services := servicesByStack(tx)
		for _, stack := range records.Names(tx, "") {
			p, _ := previewstate.Get(tx, stack)
			if p.State == preview.Awake && len(services[stack]) == 0 {
				p.State = preview.Empty
			}
			for _, svc := range services[stack] {
				if p.State == preview.Awake && adjusted.Asleep(tx, svc) {
					p.State = preview.Asleep
				}
				for _, r := range route.Of(svc.Spec.Labels) {
					p.Hosts = append(p.Hosts, r.Host)
				}
			}
			slices.Sort(p.Hosts)
			p.Hosts = slices.Compact(p.Hosts)
			list = append(list, p)
		}
	})
	return list, err
}

func (s Previews) get(stack string) (p preview.Preview, err error) {
	var found bool
	if err = s.Store.View(func(tx store.ReadTx) { p, found = previewstate.Get(tx, stack) }); err == nil && !found {
		err = errNoPreview(stack)
	}
	return p, err
}

func errNoPreview(stack string) error {
	return errkind.NotFound(`there is no preview %.200q: "skein preview ls" lists them`, stack)
}

func (s Previews) open(ctx context.Context, r feature.Request, asked preview.Request) (preview.Preview, error) {
	if _, _, ok := preview.Split(r.Ref); !ok || !validStack.MatchString(r.Ref) {
		return preview.Preview{}, errkind.Invalid("%.200q is no name for a preview: want STACK--NAME, of at most 46 letters, digits, - and _", r.Ref)
	}
	if asked.Idle != 0 && asked.Idle < preview.MinIdle || asked.Lifetime < 0 || asked.Lifetime > preview.MaxLifetime {
		return preview.Preview{}, errkind.Invalid("preview %s: want an idle time of at least %v, and a lifetime of at most %v", r.Ref, preview.MinIdle, preview.MaxLifetime)
	}
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		doc := records.Get(tx, r.Ref)
		if err := admit(tx, r.Ref, doc); err != nil {
			return err
		}
		rec := doc.Value
		rec.Idle, rec.Lifetime = cmp.Or(asked.Idle, rec.Idle, preview.DefaultIdle), cmp.Or(asked.Lifetime, rec.Lifetime, preview.DefaultLifetime)
		rec.Ends, rec.Author = time.Now().Add(rec.Lifetime).UTC(), r.Author.String()
		tx.Add(records.Expect(r.Ref, doc.Version), records.Put(r.Ref, rec))
		return nil
	})
	if err != nil {
		return preview.Preview{}, err
	}
	return s.get(r.Ref)
}

func admit(tx store.ReadTx, stack string, doc store.Document[previewstate.Record]) error {
	switch {
	case store.ClusterLabels(tx)[preview.LabelDomain] == "":
		return errkind.Conflict(`previews have no domain for their hosts: an admin names one with "skein cluster set preview.domain=preview.example.com"`)
	case doc.Value.Removing:
		return errkind.Conflict(`preview %s is being removed: deploy it again when "skein preview ls" no longer has it`, stack)
	case doc.Version != 0:
		return nil
	case len(records.Names(tx, "")) >= maxPreviews:
		return errkind.Conflict(`the cluster has %d previews, which is the limit: end some with "skein preview rm"`, maxPreviews)
	}
	if found := objectsOf(tx, stack); len(found) > 0 { // the preview would take it along when it ends
		return errkind.Conflict("%s %s exists, and is not of a preview: choose another name than %s", found[0].kind, found[0].name, stack)
	}
	return nil
}

// seed leaves a volume that exists as it is, so that a job of CI can ask at each deploy.
func (s Previews) seed(ctx context.Context, r feature.Request, seed preview.Seed) (backup.Outcome, error) {
	out := backup.Outcome{Subjects: []string{seed.Volume}, Message: "keeps its data"}
	p, err := s.get(r.Ref)
	if err != nil {
		return out, err
	}
	if !p.Owns(seed.Volume) || p.State == preview.Removing {
		return out, errkind.Invalid("volume %.200q is not one of preview %s, or that is being removed", seed.Volume, p.Stack)
	}
	if err := p.Need(preview.Backup, seed.From); err != nil {
		return out, errkind.Denied("%v", err)
	}
	restore, exists := backup.Restore{Selection: backup.Selection{Volumes: []string{seed.From}, At: seed.At}, As: seed.Volume}, false
	err = s.Store.View(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, nil)
		exists = len(catalog.Copies(seed.Volume)) > 0
		for _, original := range catalog.Data(seed.From) { // its node is one that the constraints of the files allow
			if feature.IsReady(tx.Node(original.Node)) {
				restore.Node = original.Node
			}
		}
	})
	if err == nil && !exists {
		out.Message, err = s.Restore(ctx, p.Stack, restore)
	}
	return out, err
}
