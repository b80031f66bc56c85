// This file adds the digest to the image of a service update from Docker's CLI 29, which leaves it out: after a push,
// "service update --image app:latest" would change nothing. Other clients resolve tags themselves, or mean the bare tag.

package dockerapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

const (
	affectedMajor = 29
	// stackImage is the label in which stack deploy notes the image of the file. That command resolves tags unless it is asked not to.
	stackImage = "com.docker.stack.image"
)

// needsPinnedTag reports whether the client with this User-Agent leaves digests out.
func needsPinnedTag(userAgent string) bool {
	var major int
	_, err := fmt.Sscanf(userAgent, "Docker-Client/%d.", &major)
	return err == nil && major == affectedMajor
}

// pinnedTag returns the image to resolve for an update of a service, both as JSON, or "". An update that keeps a bare tag and changes something
// else has none: scaling must not replace tasks.
func pinnedTag(service, update []byte) string {
	var old swarm.Service
	var spec swarm.ServiceSpec
	if json.Unmarshal(service, &old) != nil || json.Unmarshal(update, &spec) != nil {
		return "" // the managers say what is wrong
	}
	image := imageOf(spec)
	switch {
	case strings.Contains(image, "@"), spec.Labels[stackImage] != old.Spec.Labels[stackImage]:
		return ""
	case image != imageOf(old.Spec), spec.Labels[stackImage] == "" && reflect.DeepEqual(content(spec), content(old.Spec)):
		return image
	}
	return ""
}

func imageOf(spec swarm.ServiceSpec) string {
	if c := spec.TaskTemplate.ContainerSpec; c != nil {
		return c.Image
	}
	return ""
}

// content is a spec without the empty objects that the CLI adds.
func content(spec swarm.ServiceSpec) map[string]any {
	var fields map[string]any
	text, _ := json.Marshal(spec) // it came from JSON
	_ = json.Unmarshal(text, &fields)
	return dropEmpty(fields)
}

func dropEmpty(fields map[string]any) map[string]any {
	for name, v := range fields {
		if inner, ok := v.(map[string]any); v == nil || ok && len(dropEmpty(inner)) == 0 {
			delete(fields, name)
		}
	}
	return fields
}

// withImage returns the update with another image. Fields that this version does not know stay, for the managers to judge.
func withImage(update []byte, image string) ([]byte, error) {
	var spec map[string]any
	dec := json.NewDecoder(bytes.NewReader(update))
	dec.UseNumber()
	if err := dec.Decode(&spec); err != nil {
		return nil, err
	}
	task, _ := spec["TaskTemplate"].(map[string]any)
	if container, ok := task["ContainerSpec"].(map[string]any); ok {
		container["Image"] = image
	}
	return json.Marshal(spec)
}
