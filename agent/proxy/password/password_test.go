package password

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const hashTime = 100 * time.Millisecond

// inTime runs a test with hashes that are the password itself, and take virtual time.
func inTime(t *testing.T, test func(t *testing.T, try func(client int, user, password string) Result, hashes *atomic.Int64)) {
	synctest.Test(t, func(t *testing.T) {
		c, hashes := NewChecker(), new(atomic.Int64)
		c.compare = func(hash, password []byte) error {
			hashes.Add(1)
			if time.Sleep(hashTime); string(hash) != string(password) {
				return errors.New("wrong")
			}
			return nil
		}
		test(t, func(client int, user, password string) Result {
			return c.Check(t.Context(), Attempt{netip.AddrFrom4([4]byte{10, 0, byte(client >> 8), byte(client)}), "a.test", user, password}, map[string]string{"ann": "right"})
		}, hashes)
	})
}

func TestRightPasswordIsHashedOnce(t *testing.T) {
	inTime(t, func(t *testing.T, try func(int, string, string) Result, hashes *atomic.Int64) {
		var browser sync.WaitGroup
		for i := range 200 {
			browser.Go(func() {
				if time.Sleep(time.Duration(i) * time.Millisecond); try(1, "ann", "right") != Right {
					t.Errorf("request %d is refused", i)
				}
			})
		}
		if browser.Wait(); hashes.Load() != 1 {
			t.Errorf("%d hashes, want 1", hashes.Load())
		}
		if try(1, "bob", "right") != Wrong || hashes.Load() != 2 {
			t.Error("an unknown user gets in, or is refused sooner than a known one")
		}
	})
}

func TestGuesserMustWait(t *testing.T) {
	inTime(t, func(t *testing.T, try func(int, string, string) Result, _ *atomic.Int64) {
		try(2, "ann", "right")
		for i := range freeTries {
			if got := try(1, "ann", fmt.Sprint(i)); got != Wrong {
				t.Fatalf("guess %d: got %v", i, got)
			}
		}
		if try(1, "ann", "right") != Later || try(2, "ann", "right") != Right {
			t.Error("want the guesser to learn nothing, and others to get in")
		}
		if time.Sleep(TryEvery); try(1, "ann", "right") != Right {
			t.Error("the guesser is still refused")
		}
	})
}

func TestCrowdGetsAQuarterOfAProcessor(t *testing.T) {
	inTime(t, func(t *testing.T, try func(int, string, string) Result, hashes *atomic.Int64) {
		try(0, "ann", "right")
		began := time.Now()
		var crowd sync.WaitGroup
		for i := range 2000 {
			crowd.Go(func() { try(1+i, "ann", fmt.Sprint(i)) })
			time.Sleep(10 * time.Millisecond)
			if at := time.Now(); try(0, "ann", "right") != Right || time.Since(at) > 0 {
				t.Fatal("who is logged in is refused, or waits")
			}
		}
		crowd.Wait()
		if busy, all := time.Duration(hashes.Load()-1)*hashTime, time.Since(began); busy > all/4 || all > time.Minute {
			t.Errorf("hashed for %v of %v", busy, all)
		}
	})
}
