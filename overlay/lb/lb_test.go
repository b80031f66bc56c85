package lb

import (
	"math/rand/v2"
	"testing"
)

func TestClass(t *testing.T) {
	for _, c := range []struct{ n, want int }{{0, 64}, {64, 64}, {65, 256}, {5000, 1024}} {
		if got := Class(c.n, []int{64, 256, 1024}); got != c.want {
			t.Errorf("Class(%d) = %d, want %d", c.n, got, c.want)
		}
	}
}

// Whatever comes and goes: shares differ by at most one, only backends hold slots, and no more slots move than balance demands.
func TestBalanceProperties(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var shares Shares[int]
	var prev, former []int
	for round := range 3000 {
		size := []int{64, 256}[r.IntN(2)]
		if round%10 != 0 && prev != nil {
			size = len(prev)
		}
		backends := r.Perm(40)[:r.IntN(20)]
		for i := range backends {
			backends[i]++ // zero is the empty slot
		}
		for _, b := range backends {
			shares.Add(b)
		}
		for _, b := range former {
			shares.Remove(b)
		}
		former = backends
		if round%7 == 0 {
			shares.Release()
		}
		if len(backends) == 0 {
			continue
		}
		got := balance(&shares, prev, size)
		held := map[int]int{}
		for _, b := range got {
			held[b]++
		}
		least, most := size, 0
		for _, b := range backends {
			least, most = min(least, held[b]), max(most, held[b])
			delete(held, b)
		}
		if len(held) != 0 || most-least > 1 || len(got) != size {
			t.Fatalf("round %d: size %d backends %v: %v", round, size, backends, got)
		}
		if len(prev) == size {
			before, moved, need := map[int]int{}, 0, 0
			for i := range prev {
				before[prev[i]]++
				if prev[i] != got[i] {
					moved++
				}
			}
			for _, b := range backends {
				need += max(0, size/len(backends)-before[b])
			}
			if slack := size % len(backends); moved > need+slack {
				t.Fatalf("round %d: %d slots moved, %d needed and %d slack", round, moved, need, slack)
			}
		}
		prev = got
	}
}

func TestBalanceMoreBackendsThanSlots(t *testing.T) {
	var many Shares[int]
	for i := range 100 {
		many.Add(i + 1)
	}
	got := balance(&many, nil, 64)
	seen := map[int]bool{}
	for _, b := range got {
		seen[b] = true
	}
	if len(seen) != 64 {
		t.Errorf("%d backends in 64 slots, want 64", len(seen))
	}
}

func balance(shares *Shares[int], before []int, size int) []int {
	slots := make([]int, size)
	copy(slots, before)
	shares.Balance(size, func(slot int) int { return slots[slot] }, func(slot, backend int) { slots[slot] = backend })
	return slots
}
