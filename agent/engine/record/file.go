package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/moby/moby/api/types/container"

	"skein/agent/statefile"
)

// FileName is the name of a record in its container's directory.
const FileName = "container.json"

// format is that of containers' records; see statefile.Decode.
const format = 1

// Read returns the record in a container's directory. damage says why it is the one before; err wraps fs.ErrNotExist if there is none.
func Read(dir string) (r Container, damage, err error) {
	var newest []byte
	decode := func(b []byte) error {
		if newest == nil {
			newest = b
		}
		r = Container{}
		if err := statefile.Decode(b, format, &r); err != nil {
			return err
		}
		if r.ID == "" || r.Config == nil || r.HostConfig == nil {
			return errors.New("it is not complete")
		}
		return nil
	}
	damage, err = statefile.Read(filepath.Join(dir, FileName), decode)
	if errors.Is(err, fs.ErrNotExist) && readDraft(dir, decode) {
		return r, nil, nil
	}
	if err != nil {
		r = salvage(newest)
	}
	if hasStopMark(dir) {
		r.State.StoppedByUser = true
	}
	return r, damage, err
}

// Marshal returns the content of the file.
func (r Container) Marshal() ([]byte, error) {
	return json.Marshal(struct {
		Format int
		Container
	}{format, r})
}

// salvage reads what comes before the damage, and what can be read after it.
func salvage(b []byte) (r Container) {
	dec := json.NewDecoder(bytes.NewReader(b))
	if _, err := dec.Token(); err != nil {
		return r
	}
	for dec.More() {
		key, err := dec.Token()
		name, ok := key.(string)
		var value json.RawMessage
		if err != nil || !ok || dec.Decode(&value) != nil {
			break
		}
		if one, err := json.Marshal(map[string]json.RawMessage{name: value}); err == nil {
			_ = json.Unmarshal(one, &r)
		}
	}
	return r
}

// Damaged stands for a container whose record is lost. It can be seen, entered, stopped and removed, and is never started or removed by
// itself. found is what could still be read.
func Damaged(id string, found Container, reason error) Container {
	r := found
	r.ID = id
	if r.Name == "" {
		r.Name = "damaged-" + id[:12]
	}
	if r.Config == nil {
		r.Config = &container.Config{Cmd: []string{"unknown"}}
	}
	if r.HostConfig == nil {
		r.HostConfig = &container.HostConfig{}
	}
	hc := *r.HostConfig
	hc.AutoRemove, hc.RestartPolicy = false, container.RestartPolicy{}
	r.HostConfig = &hc
	r.Damage = fmt.Sprintf("the record of this container is damaged: %v: copy what you need of its files with \"docker cp\", remove it with \"docker rm\" and create it again", reason)
	if newer, ok := errors.AsType[*statefile.NewerError](reason); ok {
		r.Damage = newer.Error()
	}
	r.State = State{Status: container.StateDead, Error: r.Damage}
	return r
}
