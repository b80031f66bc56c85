package lease

import (
	"errors"
	"io/fs"
	"os"

	"google.golang.org/protobuf/encoding/protojson"

	"skein/manager/api/volumepb"
	"skein/runtime/atomicfile"
)

// Path is a File on the disk. It keeps no older version: that would be another promise than the one that was made.
type Path string

// Load implements File.
func (p Path) Load() (*volumepb.LeaseList, error) {
	b, err := os.ReadFile(string(p))
	list := &volumepb.LeaseList{}
	if err == nil {
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, list)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return list, err
}

// Save implements File.
func (p Path) Save(list *volumepb.LeaseList) error {
	if _, err := os.Stat(string(p)); errors.Is(err, fs.ErrNotExist) && len(list.Leases) == 0 {
		return nil
	}
	b, err := protojson.Marshal(list)
	if err != nil {
		return err
	}
	return atomicfile.Write(string(p), b)
}
