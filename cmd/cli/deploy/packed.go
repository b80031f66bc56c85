package deploy

import (
	"fmt"
	"io"
	"net/http"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

// packedStore implements stack.PackedStore.
type packedStore struct {
	*run
	stack string
}

func (s packedStore) pathOf(layer packed.Layer) string {
	return fmt.Sprintf("%s?digest=%s&size=%d", stackPath(s.stack, "files"), layer.Digest, layer.Size)
}

// Keep implements stack.PackedStore.
func (s packedStore) Keep(layer packed.Layer) (bool, error) {
	var kept project.KeptFiles
	err := s.read(http.MethodPost, s.pathOf(layer), nil, &kept)
	return kept.Stored, err
}

// Upload implements stack.PackedStore.
func (s packedStore) Upload(layer packed.Layer, content io.Reader) error {
	response, err := s.Request(s.cmd, http.MethodPut, s.pathOf(layer), nil, content)
	if err != nil {
		return err
	}
	return response.Close()
}
