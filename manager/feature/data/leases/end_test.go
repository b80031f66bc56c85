package leases

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/store"
)

// The lease is of one minute. Expiry must forecast what End then waits for.
func TestEndWaitsForTheLastRenewal(t *testing.T) {
	const second, long = time.Second, time.Hour
	for _, test := range []struct {
		name                      string
		leaderSilence, leadsSince time.Duration
		witnessSilence            time.Duration
		want                      time.Duration
	}{
		{"nobody has renewed it for long", long, long, long, 0},
		{"the leader has renewed it last", 10 * second, long, 40 * second, 50 * second},
		{"the witness has renewed it last", 40 * second, long, 15 * second, 45 * second},
		{"a former leader may have renewed it", long, 5 * second, long, 55 * second},
		{"the witness names a time in the future", long, long, -long, 60 * second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.give("data", oneMinute)
				c.confirm()
				time.Sleep(test.leaderSilence)
				began := time.Now()
				c.leader.elected = began.Add(-test.leadsSince)
				c.witness.silence = test.witnessSilence

				expiry, err := c.leader.Expiry(t.Context(), "a", []string{"data"})
				c.must(err)
				if forecast := max(0, expiry.At.Sub(began)); forecast != test.want {
					t.Errorf("Expiry says %v, want %v", forecast, test.want)
				}
				removals, err := c.leader.End(t.Context(), "a", []string{"data"})
				c.must(err)
				if waited := time.Since(began); waited != test.want {
					t.Errorf("End has waited %v, want %v", waited, test.want)
				}
				c.commit(removals...)
				if left := c.renew(); len(left) > 0 {
					t.Errorf("the node still has %v", left)
				}
			})
		})
	}
}

func TestEndRefuses(t *testing.T) {
	for _, test := range []struct {
		name        string
		prepare     func(*cluster)
		isWanted    func(error) bool
		dataRevoked bool
	}{
		{"a volume without a lease", func(c *cluster) { c.give("log", Terms{}) }, errdefs.IsFailedPrecondition, false},
		{"new terms that the node has not confirmed", func(c *cluster) {
			c.give("log", Terms{Duration: time.Second, Witness: "b"})
		}, errdefs.IsFailedPrecondition, false},
		{"a witness that does not answer", func(c *cluster) { c.witness.err = errors.New("no route") }, func(err error) bool { return err != nil }, true},
		{"a lease that is given anew during the wait", func(c *cluster) {
			c.witness.onFence = func() { c.give("log", oneMinute) }
		}, errdefs.IsFailedPrecondition, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.give("data", oneMinute)
				c.give("log", oneMinute)
				c.confirm()
				test.prepare(c)
				if _, err := c.leader.End(t.Context(), "a", []string{"data", "log"}); !test.isWanted(err) {
					t.Errorf("got the error %v", err)
				}
				if data := c.renew()[0]; data.Revoked != test.dataRevoked {
					t.Errorf("the lease of data is revoked: %v, want %v", data.Revoked, test.dataRevoked)
				}
			})
		})
	}
}

func TestARevokedLeaseIsNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.give("data", oneMinute)
		c.confirm()
		c.witness.err = errors.New("no route")
		if _, err := c.leader.End(t.Context(), "a", []string{"data"}); err == nil {
			t.Fatal("the lease has ended without its witness")
		}
		time.Sleep(20 * time.Second)
		c.confirm()
		end, err := c.leader.Unrenewed("a", []string{"data"})
		if err != nil || time.Until(end) != 40*time.Second {
			t.Errorf("it ends in %v (%v), want 40s", time.Until(end), err)
		}
	})
}

func TestALeaseIsInForceOnceItsNodeHasConfirmedIt(t *testing.T) {
	twoMinutes := Terms{Duration: 2 * time.Minute, Witness: "b"}
	for _, test := range []struct {
		name string
		then func(*cluster)
		want time.Duration
	}{
		{"given", func(*cluster) {}, 0},
		{"fetched", func(c *cluster) { c.renew() }, 0},
		{"confirmed", (*cluster).confirm, time.Minute},
		{"given again on the same terms", func(c *cluster) {
			c.confirm()
			c.give("data", oneMinute)
		}, time.Minute},
		{"the node confirms the former terms", func(c *cluster) {
			former := c.renew()
			c.give("data", twoMinutes)
			c.renew(former...)
		}, 0},
		{"taken away", func(c *cluster) {
			c.confirm()
			c.give("data", Terms{})
		}, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			c.give("data", oneMinute)
			test.then(c)
			var got time.Duration
			c.must(c.store.View(func(tx store.ReadTx) { got = InForce(tx, "a", "data") }))
			if got != test.want {
				t.Errorf("in force for %v, want %v", got, test.want)
			}
		})
	}
}
