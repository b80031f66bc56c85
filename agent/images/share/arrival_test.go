package share

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

// TestFollowWithoutFile: a blob that is whole and not recorded yet is in neither place. Who follows it waits.
func TestFollowWithoutFile(t *testing.T) {
	a := &arrival{changed: make(chan struct{})}
	a.progress(5)
	var got bytes.Buffer
	opened := 0
	err := a.follow(t.Context(), &got, 0, func() (io.ReaderAt, func() error, error) {
		if opened++; opened == 1 {
			go a.update(func() { a.done = true })
			return nil, nil, errors.New("not there")
		}
		return strings.NewReader("whole"), func() error { return nil }, nil
	})
	if err != nil || got.String() != "whole" {
		t.Errorf("%q, %v", got.String(), err)
	}
}
