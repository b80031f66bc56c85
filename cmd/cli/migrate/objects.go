package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// carryObjects makes the networks, images and secrets that the stacks need. What the cluster has already stays as it is, but for images.
func (c *carrier) carryObjects(ctx context.Context) error {
	secrets, loaded := map[string]string{}, map[string]bool{}
	for _, s := range c.stacks {
		for _, n := range s.networks {
			_, err := c.to.NetworkInspect(ctx, n.Name, client.NetworkInspectOptions{})
			if errdefs.IsNotFound(err) {
				options := client.NetworkCreateOptions{Driver: "overlay", Internal: n.Internal, Attachable: n.Attachable}
				if _, ok := n.Options["encrypted"]; ok {
					options.Options = map[string]string{"encrypted": ""}
				}
				c.say("Creating network %s", n.Name)
				_, err = c.to.NetworkCreate(ctx, n.Name, options)
			}
			if err != nil {
				return fmt.Errorf("network %s: %w", n.Name, err)
			}
		}
		for _, image := range s.images {
			if from := c.src.local(ctx, image); from != nil && !loaded[image] {
				loaded[image] = true
				if err := c.carryImage(ctx, from, image); err != nil {
					return fmt.Errorf("image %s: %w", image, err)
				}
			}
		}
		maps.Copy(secrets, s.secrets)
	}
	return c.carrySecrets(ctx, secrets)
}

func (c *carrier) carryImage(ctx context.Context, from *host, image string) error {
	c.say("Copying image %s", image)
	archive, err := from.ImageSave(ctx, []string{image})
	if err != nil {
		return err
	}
	defer archive.Close()
	return finish(c.to.ImageLoad(ctx, archive))
}

func (c *carrier) carrySecrets(ctx context.Context, ids map[string]string) error {
	there, err := c.to.SecretList(ctx, client.SecretListOptions{})
	if err != nil {
		return err
	}
	for _, s := range there.Items {
		if ids[s.Spec.Name] != "" {
			c.say("Secret %s is in the cluster already, and stays as it is", s.Spec.Name)
			delete(ids, s.Spec.Name)
		}
	}
	names := slices.Sorted(maps.Keys(ids))
	if len(names) == 0 {
		return nil
	}
	c.say("Copying %d secrets", len(names))
	contents, err := c.readSecrets(ctx, names, ids)
	if err != nil {
		return fmt.Errorf("read the secrets: %w", err)
	}
	for i, name := range names {
		if _, err := c.to.SecretCreate(ctx, client.SecretCreateOptions{Spec: swarm.SecretSpec{Annotations: swarm.Annotations{Name: name}, Data: contents[i]}}); err != nil {
			return fmt.Errorf("secret %s: %w", name, err)
		}
	}
	return nil
}

// readSecrets reads them in a task of their own, by exec: its log would keep them.
func (c *carrier) readSecrets(ctx context.Context, names []string, ids map[string]string) (contents [][]byte, _ error) {
	if err := c.needHelper(ctx, c.src.host); err != nil {
		return nil, err
	}
	labels, args := map[string]string{labelHelper: "secrets"}, []string{"read"}
	spec := &swarm.ContainerSpec{Image: helperImage, Command: helperCommand("wait"), Labels: labels}
	for _, name := range names {
		spec.Secrets = append(spec.Secrets, &swarm.SecretReference{SecretID: ids[name], SecretName: name, File: &swarm.SecretReferenceFileTarget{Name: name, UID: "0", GID: "0", Mode: 0o400}})
		args = append(args, "/run/secrets/"+name)
	}
	service, err := c.src.ServiceCreate(ctx, client.ServiceCreateOptions{Spec: swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "skein-migrate-helper", Labels: labels},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: spec, Placement: &swarm.Placement{Constraints: []string{"node.id==" + c.src.info.Swarm.NodeID}}},
	}})
	if err != nil {
		return nil, err
	}
	var container string
	err = await(ctx, stopLimit, func() error {
		tasks, err := c.src.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", service.ID)})
		why := "name a manager that takes tasks"
		for _, t := range tasks.Items {
			if t.Status.State == swarm.TaskStateRunning && t.Status.ContainerStatus != nil {
				container = t.Status.ContainerStatus.ContainerID
				return nil
			}
			why = cmp.Or(t.Status.Err, why)
		}
		return cmp.Or(err, fmt.Errorf("their helper does not start on %s: %s", c.src.address, why))
	})
	if err != nil {
		return nil, err
	}
	_, out, err := c.src.exec(ctx, container, args...)
	if err == nil {
		err = json.NewDecoder(out).Decode(&contents)
	}
	if err == nil && len(contents) != len(names) {
		err = fmt.Errorf("the helper has read %d of %d", len(contents), len(names))
	}
	if err == nil {
		_, err = c.src.ServiceRemove(ctx, service.ID, client.ServiceRemoveOptions{})
	}
	return contents, err
}
