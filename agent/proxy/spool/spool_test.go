package spool

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

const (
	mib      = 1 << 20
	diskSize = 100 * mib
	reserve  = 10 * mib
	keptFree = reserve + diskSize/20
)

// newSpool returns one whose disk has so many bytes free beyond those that must stay free.
func newSpool(t *testing.T, usable int64) *Spool {
	s := New(Config{Dir: t.TempDir(), Reserve: reserve, Memory: 2 * SmallBody, Disk: mib, Files: 6})
	s.measure = func(string) (diskSpace, error) {
		return diskSpace{size: diskSize, free: keptFree + usable - s.disk.used()}, nil
	}
	return s
}

func put(t *testing.T, s *Spool, service string, announced int64, sent int) error {
	body, err := s.Begin(service, announced)
	if err != nil {
		return err
	}
	t.Cleanup(func() { body.Close() })

	_, err = body.Write(make([]byte, sent))
	return err
}

func TestWhereABodyGoes(t *testing.T) {
	const large = SmallBody + 1
	tests := []struct {
		name      string
		usable    int64
		earlier   map[string][]int // sizes by service
		announced int64
		sent      int
		want      Usage
		wantErr   error
	}{
		{name: "small, on a full disk", sent: SmallBody, want: Usage{Memory: SmallBody}},
		{name: "large", usable: mib, sent: large, want: Usage{Disk: large, Files: 1}},
		{name: "small, without memory", usable: mib, earlier: map[string][]int{"web": {SmallBody}}, sent: 1, want: Usage{Memory: SmallBody, Disk: 1, Files: 1}},
		{name: "a header takes nothing", usable: mib, announced: mib / 2},
		{name: "announced too large", usable: mib, announced: mib/2 + 1, wantErr: ErrTooLarge},
		{name: "found too large", usable: mib, sent: mib/2 + 1, wantErr: ErrTooLarge},
		{name: "announced on a full disk", announced: large, wantErr: ErrNoRoom},
		{name: "more than half of a tight disk", usable: 2*large - 1, sent: large, wantErr: ErrNoRoom},
		{name: "its service has its share", usable: mib, earlier: map[string][]int{"web": {mib / 2}}, sent: large, want: Usage{Disk: mib / 2, Files: 1}, wantErr: ErrNoRoom},
		{name: "another service has its share", usable: mib, earlier: map[string][]int{"api": {mib / 2}}, sent: mib / 2, want: Usage{Disk: mib, Files: 2}},
		{name: "too many files", usable: mib, earlier: map[string][]int{"web": {large, large, large}}, sent: large, want: Usage{Disk: 3 * large, Files: 3}, wantErr: ErrNoRoom},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newSpool(t, test.usable)
			for service, sizes := range test.earlier {
				for _, size := range sizes {
					if err := put(t, s, service, -1, size); err != nil {
						t.Fatal(err)
					}
				}
			}

			err := put(t, s, "web", test.announced, test.sent)
			if !errors.Is(err, test.wantErr) || s.Usage() != test.want {
				t.Errorf("got %+v, %v; want %+v, %v", s.Usage(), err, test.want, test.wantErr)
			}
		})
	}
}

func TestDiskThatTakesNoBody(t *testing.T) {
	measuring := func(space diskSpace, err error) func(*Spool) {
		return func(s *Spool) { s.measure = func(string) (diskSpace, error) { return space, err } }
	}
	tests := []struct {
		name  string
		spoil func(*Spool)
		want  error
	}{
		{"too small", measuring(diskSpace{size: reserve, free: reserve}, nil), ErrTooLarge},
		{"few inodes", measuring(diskSpace{size: diskSize, free: diskSize, lacksInodes: true}, nil), ErrNoRoom},
		{"broken", measuring(diskSpace{}, syscall.EIO), syscall.EIO},
		{"other writes are under way", func(s *Spool) { s.writing.Add(mib) }, ErrNoRoom},
		{"no file can be made", func(s *Spool) { s.cfg.Dir += "/missing" }, os.ErrNotExist},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newSpool(t, mib)
			test.spoil(s)

			if err := put(t, s, "web", -1, SmallBody+1); !errors.Is(err, test.want) || s.Usage() != (Usage{}) {
				t.Errorf("got %+v, %v; want nothing taken, and %v", s.Usage(), err, test.want)
			}
		})
	}
}

func TestNothingStaysAfterACrash(t *testing.T) {
	s := newSpool(t, mib)
	if err := os.WriteFile(filepath.Join(s.cfg.Dir, filePrefix+"1"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	New(s.cfg)
	if err := put(t, s, "web", -1, SmallBody+1); err != nil {
		t.Fatal(err)
	}

	if names, err := os.ReadDir(s.cfg.Dir); err != nil || len(names) > 0 {
		t.Errorf("the directory has %v, %v", names, err)
	}
}

// upload is an open body, and what it should hold.
type upload struct {
	*Body
	sent []byte
}

func TestAnySequenceKeepsLimitsAndContents(t *testing.T) {
	noise := make([]byte, 2*SmallBody)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)

	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			usable := random.Int64N(2 * mib)
			s := newSpool(t, usable)

			var open []*upload
			for range 300 {
				if len(open) < 10 {
					body, _ := s.Begin(fmt.Sprint(random.IntN(3)), -1)
					open = append(open, &upload{Body: body})
				}

				open[random.IntN(len(open))].step(t, random, noise)
				open = slices.DeleteFunc(open, func(u *upload) bool { return u.closed })
				checkBudget(t, s, open, usable)
			}

			for _, u := range open {
				u.Close()
				u.Close()
			}
			checkBudget(t, s, nil, usable)
		})
	}
}

func (u *upload) step(t *testing.T, random *rand.Rand, noise []byte) {
	switch random.IntN(12) {
	case 0:
		u.Close()
	case 1:
		if got, err := io.ReadAll(u); err != nil || !bytes.Equal(got, u.sent) {
			t.Fatalf("read %d bytes, %v; want the %d that were written", len(got), err, len(u.sent))
		}
	default:
		size := random.IntN(len(noise) >> random.IntN(5))
		part := noise[len(noise)-size:]
		u.sent = append(u.sent, part...)
		if _, err := u.Write(part); err != nil && !errors.Is(err, ErrNoRoom) && !errors.Is(err, ErrTooLarge) {
			t.Fatal(err)
		}
	}
}

// checkBudget compares the counts and the limits with what the bodies really hold.
func checkBudget(t *testing.T, s *Spool, open []*upload, usable int64) {
	t.Helper()
	var total Usage
	byService := map[string]Usage{}
	for _, u := range open {
		total = u.addTo(t, total)
		byService[u.service] = u.addTo(t, byService[u.service])
	}

	exceeds := func(held Usage, parts int64) bool {
		return held.Memory > s.cfg.Memory/parts || held.Disk > min(s.cfg.Disk, usable)/parts || held.Files > s.cfg.Files/parts
	}
	if total != s.Usage() || exceeds(total, 1) {
		t.Fatalf("the bodies hold %+v, and are charged %+v", total, s.Usage())
	}
	for service, held := range byService {
		if exceeds(held, 2) {
			t.Fatalf("service %s holds %+v", service, held)
		}
	}
}

func (u *upload) addTo(t *testing.T, sum Usage) Usage {
	sum.Memory += int64(cap(u.memory))
	if u.file != nil {
		info, err := u.file.Stat()
		if err != nil {
			t.Fatal(err)
		}
		sum.Disk += info.Size()
		sum.Files++
	}
	return sum
}
