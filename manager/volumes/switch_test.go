package volumes_test

import (
	"strconv"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// The names that the clock of a test's cluster gives to the spares of the volume "data".
const (
	restoredData = "data.restored-20010909-014640"
	asideData    = "data.before-20010909-014640"
)

// reportOfA has node a report volumes, each given as "NAME ID GENERATION".
func (c *cluster) reportOfA(disk ...string) (answer *volumepb.Answer) {
	r := &volumepb.ReportRequest{NodeId: "a"}
	for _, line := range disk {
		words := strings.Fields(line)
		generation, _ := strconv.ParseUint(words[2], 10, 64) // The tables are right.
		r.Found = append(r.Found, &volumepb.Found{Name: words[0], Kind: string(volume.Named), Id: words[1], Generation: generation})
	}
	c.change(func(k *volumes.Catalog) error {
		answer, _ = k.Report(r)
		return nil
	})
	return answer
}

func (c *cluster) switchTo(spare, identity string) {
	c.Helper()
	c.change(func(k *volumes.Catalog) error {
		_, err := k.Adopt(volume.Request{Name: "data", Node: "a", Spare: spare, Identity: identity, Force: true}, c.now)
		return err
	})
}

func (c *cluster) dataOnA() (state volume.State, identity string) {
	c.store.View(func(tx store.ReadTx) {
		k := volumes.Open(tx, nil)
		state = k.State(k.On("data", "a"))
		identity = k.On("data", "a").Identity()
	})
	return state, identity
}

func TestSwitchFollowsTheDisk(t *testing.T) {
	untouched := []string{"data x 1", restoredData + " r 1"}
	done := []string{"data x 2", asideData + " b 1"}
	for name, test := range map[string]struct {
		meanwhile string
		disk      []string
		want      volume.State
	}{
		"nothing is renamed yet":           {"later", untouched, volume.Switching},
		"killed between the renames":       {"later", []string{asideData + " b 1", restoredData + " r 1"}, volume.Switching},
		"an empty volume came in between":  {"later", []string{"data e 1", asideData + " b 1", restoredData + " r 1"}, volume.Switching},
		"done":                             {"later", done, volume.Ready},
		"the spare was deleted":            {"later", []string{"data x 1"}, volume.Missing},
		"called off":                       {"adopt a", untouched, volume.Ready},
		"another node has taken over":      {"has b y 1; adopt b", untouched, volume.Spare},
		"its stamp turns up elsewhere":     {"has b x 2", untouched, volume.Switching},
		"a recovered state finds it done":  {"recover", done, volume.Ready},
		"a recovered state finds it ahead": {"recover", untouched, volume.Missing},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.reportOfA(untouched...)
			c.switchTo(restoredData, "")
			c.play(test.meanwhile)
			isOrdered := len(c.reportOfA(test.disk...).Switches) > 0
			if state, _ := c.dataOnA(); state != test.want || isOrdered != (test.want == volume.Switching) {
				t.Errorf("the copy is %s, and the node is told to switch: %v; want %s", state, isOrdered, test.want)
			}
		})
	}
}

func TestSwitchWaitsForTheWriter(t *testing.T) {
	c := newCluster(t)
	disk := []string{"data x 1", restoredData + " r 1"}
	c.reportOfA(disk...)
	writer := c.place(1, "a")
	c.switchTo(restoredData, "")
	if !c.reportOfA(disk...).Switches[0].TooEarly {
		t.Error("the node may switch under a task")
	}
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: writer, NodeId: "a", State: uint32(api.TaskShutdown)}}})
	successor := c.place(1, "a")
	if c.reportOfA(disk...).Switches[0].TooEarly {
		t.Error("the switch waits for a task that waits for the switch")
	}
	c.change(func(k *volumes.Catalog) error {
		if k.Claim(&volumepb.ClaimRequest{NodeId: "a", TaskId: successor, Start: true, Found: found("x", "1")}).Wait == "" {
			t.Error("a task may start on the data that is about to be put aside")
		}
		return nil
	})
}

func TestUndoBringsTheIdentityBack(t *testing.T) {
	for name, replace := range map[string]func(*cluster){
		"restore": func(c *cluster) { c.switchTo(restoredData, "0a1b2c3d") },
		"reset":   func(c *cluster) { c.play("reset a") },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			_, original := c.dataOnA()
			c.reportOfA("data x 1", restoredData+" r 1")
			replace(c)
			c.reportOfA("data x 2", asideData+" b 1")
			if state, identity := c.dataOnA(); state != volume.Ready || identity == original {
				t.Fatalf("other data is %s with the identity %s; the former had %s", state, identity, original)
			}
			c.switchTo(asideData, "")
			c.reportOfA("data x 3", asideData+"-2 c 1")
			if state, identity := c.dataOnA(); state != volume.Ready || identity != original {
				t.Errorf("after the undo it is %s with the identity %s, want %s", state, identity, original)
			}
		})
	}
}

func TestRefusedSwitchChangesNothing(t *testing.T) {
	for name, r := range map[string]volume.Request{
		"no such spare":          {Name: "data", Node: "a", Spare: asideData, Force: true},
		"on another node":        {Name: "data", Node: "b", Spare: restoredData, Force: true},
		"its own spare":          {Name: "data", Node: "a", Spare: "data", Force: true},
		"the names are swapped":  {Name: restoredData, Node: "a", Spare: "data", Force: true},
		"healthy, without force": {Name: "data", Node: "a", Spare: restoredData},
		"a volume for a path":    {Name: "/srv/data", Node: "a", Spare: restoredData, Force: true},
	} {
		c := newCluster(t)
		c.reportOfA("data x 1", restoredData+" r 1")
		c.store.View(func(tx store.ReadTx) {
			k := volumes.Open(tx, nil)
			if _, err := k.Adopt(r, c.now); err == nil || k.Changes() != nil {
				t.Errorf("%s: got %v and %d changes, want a refusal", name, err, len(k.Changes()))
			}
		})
	}
}

func TestWhatASwitchKeepsFromOthers(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile, volume string
		refused           bool
	}{
		"the volume":                       {"later", "data", true},
		"its spare":                        {"later", restoredData, true},
		"another spare":                    {"later", asideData, false},
		"the spare, if called off":         {"adopt a", restoredData, false},
		"the spare of a node that is down": {"down a", restoredData, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.reportOfA("data x 1", restoredData+" r 1", asideData+" b 1")
			c.switchTo(restoredData, "")
			c.play(test.meanwhile)
			c.change(func(k *volumes.Catalog) error {
				if err := k.CheckNotSwitching(k.On(test.volume, "a")); (err != nil) != test.refused {
					t.Errorf("got %v, want a refusal: %v", err, test.refused)
				}
				return nil
			})
		})
	}
}

func TestANodeThatIsMarkedDownReportsAgain(t *testing.T) {
	for script, want := range map[string]bool{"later": false, "down a": true} {
		c := newCluster(t)
		c.play(script)
		if again := c.reportOfA("data x 1").Again; again != want {
			t.Errorf("%s: it is to report again: %v", script, again)
		}
	}
}
