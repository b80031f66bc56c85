package share

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/agent/images/credential"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// maxPulls is how many nodes are asked at a time to pull an image ahead.
const maxPulls = 64

// Fleet is what people ask of images on other nodes (skeinapi.ClusterImages).
type Fleet struct {
	share  *Share
	images Named
	swarm  dockerapi.Swarm
	login  Credential
}

// Fleet returns the images of the cluster, as a manager's API offers them.
func (s *Share) Fleet(images Named, swarm dockerapi.Swarm, login Credential) Fleet {
	return Fleet{s, images, swarm, login}
}

// client is one of the managers' images service, and the cluster's nodes; an error with docker's text on others.
func (f Fleet) client(ctx context.Context) (api.ImagesClient, []swarm.Node, error) {
	ctl, err := f.swarm.Control(ctx)
	if err != nil {
		return nil, nil, err
	}
	var nodes []swarm.Node
	err = api.EachPage(ctx, &api.ListRequest{}, func(ctx context.Context, r *api.ListRequest) (*api.Objects, error) { return ctl.ListNodes(ctx, r) }, func(objects [][]byte) error {
		for _, raw := range objects {
			var n swarm.Node
			if err := json.Unmarshal(raw, &n); err != nil {
				return err
			}
			nodes = append(nodes, n)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	_, client, err := f.share.cluster.Images(ctx)
	return client, nodes, err
}

// ClusterImageList implements skeinapi.ClusterImages.
func (f Fleet) ClusterImageList(ctx context.Context) ([]endpoint.ClusterImage, error) {
	client, nodes, err := f.client(ctx)
	if err != nil {
		return nil, err
	}
	reply, err := client.ListImageNames(ctx, &api.Empty{})
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for _, n := range nodes {
		names[n.ID] = n.Description.Hostname
	}
	out := []endpoint.ClusterImage{}
	for _, row := range reply.Names {
		img := endpoint.ClusterImage{Name: familiar(row.Name.Name), Digest: row.Name.Digest, How: row.Name.How, Node: names[row.Name.NodeId],
			ByManager: row.Name.ByManager, At: time.Unix(0, row.Name.Meta.GetUpdated()).UTC(), Nodes: []string{}}
		for _, id := range row.Nodes {
			img.Nodes = append(img.Nodes, names[id])
		}
		slices.Sort(img.Nodes)
		out = append(out, img)
	}
	return out, nil
}

func familiar(name string) string {
	if n, err := reference.ParseNormalizedNamed(name); err == nil {
		return reference.FamiliarString(n)
	}
	return name
}

// ClusterImageForget implements skeinapi.ClusterImages.
func (f Fleet) ClusterImageForget(ctx context.Context, name string) error {
	client, _, err := f.client(ctx)
	if err != nil {
		return err
	}
	_, err = client.RemoveImageName(ctx, &api.ImageNameRequest{Name: name})
	return err
}

// ImagePolicy implements skeinapi.ClusterImages.
func (f Fleet) ImagePolicy(ctx context.Context) ([]byte, error) {
	client, _, err := f.client(ctx)
	if err != nil {
		return nil, err
	}
	reply, err := client.GetImagePolicy(ctx, &api.Empty{})
	if err != nil {
		return nil, err
	}
	if len(reply.Json) == 0 {
		return []byte("{}"), nil
	}
	return reply.Json, nil
}

// SetImagePolicy implements skeinapi.ClusterImages.
func (f Fleet) SetImagePolicy(ctx context.Context, policy []byte) error {
	client, _, err := f.client(ctx)
	if err != nil {
		return err
	}
	_, err = client.SetImagePolicy(ctx, &api.Object{Json: policy})
	return err
}

// ClusterImagePull implements skeinapi.ClusterImages.
func (f Fleet) ClusterImagePull(ctx context.Context, name string, wanted []string, auth *registry.AuthConfig, emit func(jsonstream.Message)) error {
	client, all, err := f.client(ctx)
	if err != nil {
		return err
	}
	nodes, err := choose(all, wanted)
	if err != nil {
		return err
	}
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return errkind.Invalid("image name %.300q: %v", name, err)
	}
	pinned, ok := named.(reference.Digested)
	image := named.String()
	if !ok {
		d, err := f.images.Distribution(ctx, name, auth)
		if err != nil {
			return err
		}
		image = reference.TagNameOnly(named).String() + "@" + d.Descriptor.Digest.String()
		if pinned, err = digested(image); err != nil {
			return err
		}
	}
	permit := &api.PermitImageRequest{Image: pinned.Digest().String()}
	for _, n := range nodes {
		permit.NodeIds = append(permit.NodeIds, n.ID)
	}
	if _, err := client.PermitImage(ctx, permit); err != nil {
		return err
	}
	emit(jsonstream.Message{Status: fmt.Sprintf("Pulling %s on %d nodes", familiar(image), len(nodes))})
	return f.pullOn(ctx, nodes, image, auth, emit)
}

func digested(image string) (reference.Digested, error) {
	n, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return nil, err
	}
	d, ok := n.(reference.Digested)
	if !ok {
		return nil, errkind.Invalid("image %s has no digest", image)
	}
	return d, nil
}

// choose finds the nodes that are meant; those that are down are refused only when they are named.
func choose(all []swarm.Node, wanted []string) ([]swarm.Node, error) {
	if slices.Contains(wanted, "all") {
		return slices.DeleteFunc(all, func(n swarm.Node) bool { return n.Status.State != swarm.NodeStateReady }), nil
	}
	var out []swarm.Node
	for _, w := range wanted {
		i := slices.IndexFunc(all, func(n swarm.Node) bool { return n.ID == w || n.Description.Hostname == w || n.Spec.Name == w })
		switch {
		case i < 0:
			return nil, errkind.NotFound("node %.100s not found: see \"docker node ls\", or say \"all\"", w)
		case all[i].Status.State != swarm.NodeStateReady:
			return nil, errkind.Unavailable("node %s is %s: it cannot pull an image now", w, all[i].Status.State)
		}
		out = append(out, all[i])
	}
	return out, nil
}

// pullOn asks the nodes and waits for all of them.
func (f Fleet) pullOn(ctx context.Context, nodes []swarm.Node, image string, auth *registry.AuthConfig, emit func(jsonstream.Message)) error {
	var wg sync.WaitGroup
	turns, failed := make(chan struct{}, maxPulls), make([]string, len(nodes))
	for i, n := range nodes {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			began := time.Now()
			emit(jsonstream.Message{ID: n.Description.Hostname, Status: "Pulling"})
			err := credential.Try(ctx, image, presented(auth), f.login, func(auth *registry.AuthConfig) error {
				return f.pullOnNode(ctx, n.ID, image, auth)
			})
			if err != nil {
				failed[i] = fmt.Sprintf("%s: %v", n.Description.Hostname, err)
				emit(jsonstream.Message{ID: n.Description.Hostname, Status: "Failed: " + err.Error()})
				return
			}
			emit(jsonstream.Message{ID: n.Description.Hostname, Status: fmt.Sprintf("Ready after %s", time.Since(began).Round(100*time.Millisecond))})
		})
	}
	wg.Wait()
	failed = slices.DeleteFunc(failed, func(text string) bool { return text == "" })
	if len(failed) == 0 {
		return nil
	}
	return errkind.Unavailable("%d of %d nodes do not have %s: %s", len(failed), len(nodes), familiar(image), strings.Join(failed[:min(5, len(failed))], "; "))
}

func (f Fleet) pullOnNode(ctx context.Context, node, image string, auth *registry.AuthConfig) error {
	agent, err := f.swarm.Agent(ctx, node)
	if err != nil {
		return api.FromGRPC(err)
	}
	request := &api.PullImageRequest{Image: image}
	if auth != nil {
		if request.RegistryAuth, err = json.Marshal(auth); err != nil {
			return err
		}
	}

	_, err = agent.PullImage(ctx, request)
	err = api.FromGRPC(err)
	if errdefs.IsNotFound(err) && reason.Is(err, reason.RegistryLogin) {
		return errkind.Denied("%w", err) // Nodes report a refusal as Docker does, and only one kind crosses the network.
	}
	return err
}
