package spool

import (
	"errors"
	"io"
	"testing"
)

func TestReserve(t *testing.T) {
	const large = SmallBody + 1
	plenty := diskSpace{size: diskSize, free: diskSize}
	withUsable := func(bytes int64) diskSpace { return diskSpace{size: diskSize, free: keptFree + bytes} }

	tests := []struct {
		name          string
		space         diskSpace
		earlier, size int64
		want          Usage
		wantErr       error
	}{
		{name: "small, on a full disk", size: SmallBody, want: Usage{Memory: SmallBody}},
		{name: "small, without memory", space: plenty, earlier: SmallBody, size: 1, want: Usage{Memory: SmallBody, Disk: 1, Files: 1}},
		{name: "large", space: plenty, size: large, want: Usage{Disk: large, Files: 1}},
		{name: "a header has the service's share", space: plenty, earlier: mib / 2, size: large, want: Usage{Disk: mib / 2, Files: 1}, wantErr: ErrNoRoom},
		{name: "a quarter of a tight disk", space: withUsable(4 * large), size: large, want: Usage{Disk: large, Files: 1}},
		{name: "more than that", space: withUsable(4*large - 1), size: large, wantErr: ErrNoRoom},
		{name: "the disk's reserve is in use", space: withUsable(-mib), size: large, wantErr: ErrNoRoom},
		{name: "few inodes", space: diskSpace{size: diskSize, free: diskSize, lacksInodes: true}, size: large, wantErr: ErrNoRoom},
		{name: "tmpfs", space: diskSpace{size: diskSize, free: diskSize, isInMemory: true}, size: large, wantErr: ErrInMemory},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newSpool(t, 0)
			s.measure = func(string) (diskSpace, error) { return test.space, nil }
			if test.earlier > 0 {
				earlier, err := s.Reserve("web", test.earlier)
				if err != nil {
					t.Fatal(err)
				}
				defer earlier.Close()
			}

			body, err := s.Reserve("web", test.size)
			if err == nil {
				defer body.Close()
			}
			if !errors.Is(err, test.wantErr) || s.Usage() != test.want {
				t.Errorf("got %+v, %v; want %+v, %v", s.Usage(), err, test.want, test.wantErr)
			}
		})
	}
}

func TestReservedBodyKeepsItsBeginningWhenOthersFillTheDisk(t *testing.T) {
	s := newSpool(t, 10*mib)
	body, err := s.Reserve("web", mib/2)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := body.Write([]byte("first")); err != nil {
		t.Fatal(err)
	}

	s.measure = func(string) (diskSpace, error) { return diskSpace{size: diskSize, free: keptFree}, nil }
	if _, err := body.Write([]byte("second")); !errors.Is(err, ErrNoRoom) {
		t.Errorf("a write into the disk's reserve: %v", err)
	}

	if got, err := io.ReadAll(body); string(got) != "first" || err != nil || s.Usage() != (Usage{}) {
		t.Errorf("read %q, %v, and %+v are still taken", got, err, s.Usage())
	}
}
