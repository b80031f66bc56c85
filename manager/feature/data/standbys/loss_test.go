package standbys

import (
	"strings"
	"testing"
	"time"

	"skein/manager/feature/data/leases"
	"skein/manager/volumes"
)

// The node is marked down 5 s after the snapshot. With a lease of 30 s, max-loss is 160 s.
func TestLoss(t *testing.T) {
	const second = time.Second
	for _, test := range []struct {
		name       string
		lease      string
		leaseEnded time.Duration // after the snapshot; 0: that is not known
		now        time.Duration
		want       time.Duration
		reason     string
	}{
		{"without a lease it writes until now", "off", 0, 60 * second, 60 * second, "no lease"},
		{"the witness may have renewed the lease just now", "30s", 0, 60 * second, 90 * second, ""},
		{"it has served for long, cut off from the managers", "30s", 0, 140 * second, 170 * second, "max-loss"},
		{"the lease has run out", "30s", 33 * second, time.Hour, 33 * second, ""},
		{"the lease has run out late", "30s", 161 * second, time.Hour, 161 * second, "max-loss"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			c.lease(test.lease)
			taken := c.now
			c.now = taken.Add(5 * second)
			if got := c.status("data").Loss; got != 0 {
				t.Errorf("a source in order would lose %v", got)
			}
			c.mark("a", "down")
			c.now = taken.Add(test.now)
			c.change("data", func(set *volumeSet, source primary) {
				if test.leaseEnded != 0 {
					set.records["data"].Outage = set.outageOf(source).updated(leases.Expiry{At: taken.Add(test.leaseEnded)}, time.Time{}, c.now)
				}
				got := set.manualFailoverReason(source, set.writesUntil(source, c.now))
				if !strings.Contains(got, test.reason) || (got == "") != (test.reason == "") {
					t.Errorf("got the reason %q, want %q", got, test.reason)
				}
			})
			if got := c.status("data").Loss; got != test.want {
				t.Errorf("got a loss of %v, want %v", got, test.want)
			}
		})
	}
}

func TestEndOfEarlierOutageDoesNotCount(t *testing.T) {
	c := newProtectedCluster(t)
	c.lease("30s")
	c.mark("a", "down")
	c.change("data", func(set *volumeSet, source primary) {
		set.records["data"].Outage = set.outageOf(source).updated(leases.Expiry{At: c.now}, time.Time{}, c.now)
	})
	c.mark("a", "ready")
	c.now = c.now.Add(time.Minute)
	c.mark("a", "down")
	if got := c.status("data").Loss; got != 90*time.Second {
		t.Errorf("got %v", got)
	}
}

func TestOutageUpdated(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	for name, test := range map[string]struct {
		before outage
		expiry leases.Expiry
		want   outage
	}{
		"still renewed":            {outage{}, leases.Expiry{At: now.Add(time.Second)}, outage{}},
		"run out":                  {outage{}, leases.Expiry{At: ago(time.Second)}, outage{WritesEnded: ago(time.Second)}},
		"a new leader knows less":  {outage{WritesEnded: ago(time.Hour)}, leases.Expiry{At: now}, outage{WritesEnded: ago(time.Hour)}},
		"the cluster just started": {outage{}, leases.Expiry{At: now, ClusterStarted: ago(time.Minute)}, outage{WritesEnded: now, WaitUntil: now.Add(4 * time.Minute)}},
		"it started long ago":      {outage{}, leases.Expiry{At: now, ClusterStarted: ago(time.Hour)}, outage{WritesEnded: now}},
	} {
		if got := test.before.updated(test.expiry, ago(2*time.Hour), now); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

func TestVanishedSourceFailsOver(t *testing.T) {
	for name, test := range map[string]struct {
		events func(*cluster)
		want   bool
	}{
		"all volumes are gone":    {func(c *cluster) { c.disks["a"] = nil }, true},
		"one of them is in order": {func(c *cluster) { c.takeAway("a", "data") }, false},
		"a person is restoring": {func(c *cluster) {
			c.disks["a"] = nil
			c.put("a", "data", "restored", 1)
		}, false},
	} {
		c := newProtectedCluster(t)
		c.lease("30s")
		test.events(c)
		c.report("a")
		c.change("data", func(set *volumeSet, source primary) {
			if got := new(Server).failoverJob(set, source, c.now).Run != nil; got != test.want {
				t.Errorf("%s: fails over: %v", name, got)
			}
		})
	}
}

func TestEachFailoverIsReportedUntilItsSpareIsRemoved(t *testing.T) {
	c := newProtectedCluster(t)
	c.failOverTo("b")
	c.now = c.now.Add(time.Hour)
	c.failOverTo("a") // The spare of the first is in the way, and gets another name.
	const aside = "data.before-20300101-010000"
	c.put("a", aside, "aside", 1)
	c.tidy()
	c.now = c.now.Add(time.Hour)
	c.tidy()
	got := c.status("data")
	if !strings.HasSuffix(got.FailedOver, `--node b data"`) || len(got.FailedOverBefore) != 1 || !strings.HasSuffix(got.FailedOverBefore[0], "--node a "+aside+`"`) {
		t.Fatalf("got %+v", got)
	}
	c.takeAway("a", aside)
	c.report("a", wireStamp(aside, volumes.Stamp{ID: "aside", Generation: 1}))
	c.tidy()
	if got := c.status("data"); got.FailedOver == "" || got.FailedOverBefore != nil {
		t.Errorf("after the removal: got %+v", got)
	}
}
