package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	endpoints "github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/gofrs/flock"
)

const (
	// recordField is the record's key in the metadata of docker's context. Docker and former releases keep fields that they do not know,
	// so the record is removed, copied and exported with its context by whichever program does that.
	recordField = "Skein"
	// clusterDescription is what "machine add" describes its contexts with, in former releases too.
	clusterDescription = "Skein cluster"
)

// storedContext is docker's part of a context.
type storedContext struct {
	store.Metadata
	fields   command.DockerContext
	endpoint endpoints.EndpointMeta
}

func readStored(docker command.Cli, name string) (stored storedContext, err error) {
	if stored.Metadata, err = docker.ContextStore().GetMetadata(name); err != nil {
		return stored, err
	}
	if stored.fields, err = command.GetDockerContext(stored.Metadata); err != nil {
		return stored, err
	}
	stored.endpoint, err = endpoints.EndpointFromContext(stored.Metadata)
	return stored, err
}

func (s storedContext) record() (Context, error) {
	record := Context{Name: s.Name}
	field, recorded := s.fields.AdditionalFields[recordField]
	if !recorded {
		record.EndpointFollows = s.fields.Description == clusterDescription
	}
	encoded, _ := json.Marshal(field) // It was read from JSON.
	if err := json.Unmarshal(encoded, &record); err != nil {
		return Context{}, fmt.Errorf(`context %s is damaged (%w): remove it with "skein context rm -f %[1]s" and create it again`, s.Name, err)
	}
	// The endpoint differs from the one that we wrote after "context update", which docker or a former release may have run.
	if record.Endpoint != s.endpoint.Host {
		record.repoint(s.endpoint.Host)
	}
	return record, nil
}

// LoadContext reads a context. The context "default" has only the host that -H or the environment names.
func LoadContext(docker command.Cli, name string) (Context, error) {
	stored, err := readStored(docker, name)
	if err != nil {
		return Context{}, err
	}
	return stored.record()
}

// UpdateContext changes a context under a lock that all commands share. If there is none of that name and change gives it a host,
// it is created. The context "default" is not stored.
func UpdateContext(docker command.Cli, name string, change func(*Context)) error {
	if name == command.DefaultContextName {
		return nil
	}
	if err := os.MkdirAll(ConfigDir(), 0o700); err != nil {
		return err
	}
	lock := flock.New(filepath.Join(ConfigDir(), "contexts.lock"))
	if err := lock.Lock(); err != nil {
		return err
	}
	defer lock.Close()

	stored, err := readStored(docker, name)
	if errdefs.IsNotFound(err) {
		stored.Metadata = store.Metadata{Name: name, Endpoints: map[string]any{}}
		stored.fields.Description = clusterDescription
	} else if err != nil {
		return err
	}
	record, err := stored.record()
	if err != nil {
		return err
	}
	before := record.encode()
	change(&record)
	if record.Host == "" || bytes.Equal(before, record.encode()) {
		return nil
	}
	if stored.fields.AdditionalFields == nil {
		stored.fields.AdditionalFields = map[string]any{}
	}
	stored.fields.AdditionalFields[recordField] = record
	stored.endpoint.Host = record.Endpoint
	stored.Metadata.Metadata = stored.fields
	stored.Endpoints[endpoints.DockerEndpoint] = stored.endpoint
	return docker.ContextStore().CreateOrUpdate(stored.Metadata)
}

func (c Context) encode() []byte {
	encoded, _ := json.Marshal(c) // Strings cannot fail.
	return encoded
}
