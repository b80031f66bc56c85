package variables

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/project"
)

// memoryAfter plays deploys, each written as SOURCE=VALUE.
func memoryAfter(deploys string) Memory {
	memory := Memory{Stack: "shop"}
	for deploy := range strings.FieldsSeq(deploys) {
		memory.ValueMemory = memory.After([]Offer{offerOf(deploy)})
	}
	return memory
}

// offerOf reads SOURCE=VALUE. Several sources are joined by +, and a value that begins with "git" is committed.
func offerOf(text string) Offer {
	sources, value, _ := strings.Cut(text, "=")
	return Offer{Named: OfVariable("KEY"), Text: value, Sources: strings.Split(sources, "+"), IsCommitted: strings.HasPrefix(value, "git")}
}

func TestVerdicts(t *testing.T) {
	for _, test := range []struct {
		name, deploys, deployed, offer string
		want                           Verdict
	}{
		{"the same value from anywhere", "ann=A", "A", "bob=A", Unchanged},
		{"a rotation", "ann=A", "A", "ann=B", Changed},
		{"and back", "ann=A ann=B", "B", "ann=A", Changed},
		{"a rotation after somebody else's", "ann=A ci=B", "B", "ann=C", Changed},
		{"back to an own value after somebody else's", "ann=A ci=A ann=B ci=C", "C", "ann=A", Changed},
		{"back to somebody else's value", "ci=A ci=B ann=B", "B", "ann=A", Changed},
		{"the last value", "ann=A ci=B", "B", "ann=A", Outdated},
		{"the last value, which is committed", "ann=git1 ci=B", "B", "ann=git1", Outdated},
		{"direnv repeats an outdated file", "env=A shell=B", "B", "env+shell=A", Outdated},
		{"direnv repeats an edit", "env+shell=A env=B", "B", "env+shell=A", Changed},
		{"a copy that came too late", "ann=A ci=B ci=C", "C", "ann=B", Copied},
		{"a blank", "ann=A", "A", "ann=", Emptied},
		{"git stash", "ann=git1 ann=A", "A", "ann=git1", Committed},
		{"a file for development", "ann=A", "A", "bob=B", Foreign},
		{"an upgraded stack", "", "A", "ann=B", Foreign},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := memoryAfter(test.deploys).Judge(offerOf(test.offer), test.deployed); got != test.want {
				t.Errorf("got verdict %d, want %d", got, test.want)
			}
		})
	}
}

func TestWhatIsProtected(t *testing.T) {
	memory := memoryAfter("ann=git1 ann=A")
	for value, want := range map[string]bool{"A": true, "unknown": true, "git1": false, "": false, "null": false, "None": false, "false\n": false} {
		if got := memory.Protects(OfVariable("KEY"), value); got != want {
			t.Errorf("%q: got %v", value, got)
		}
	}
}

func TestUsersHaveTheirOwnSources(t *testing.T) {
	ann := Memory{Stack: "shop", User: "user ann"}
	bob := Memory{Stack: "shop", User: "user bob", ValueMemory: ann.After([]Offer{offerOf("ci=A")})}
	ann.ValueMemory = bob.ValueMemory

	for _, test := range []struct {
		Memory
		want Verdict
	}{{ann, Changed}, {bob, Foreign}} {
		ofClient := Memory{Stack: "shop", ValueMemory: test.ForCaller()}
		if got := ofClient.Judge(offerOf("ci=B"), "A"); got != test.want || test.Judge(offerOf("ci=B"), "A") != got {
			t.Errorf("%s: got verdict %d, want %d", test.User, got, test.want)
		}
	}
}

func TestTheMemoryIsBounded(t *testing.T) {
	for _, test := range []struct{ names, wantSources int }{{1, maxSources}, {MaxRememberedNames, maxTotalDigests / MaxRememberedNames}} {
		memory := Memory{Stack: "shop"}
		for runner := range maxSources + 1 {
			var offers []Offer
			for i := range test.names {
				offers = append(offers, Offer{Named: Named{Kind: project.KindVariable, Name: fmt.Sprint("KEY", i)}, Sources: []string{fmt.Sprint(runner)}})
			}
			memory.ValueMemory = memory.After(offers)
		}

		if len(memory.Sources) != test.wantSources || memory.Sources[0].ID != fmt.Sprint(maxSources) {
			t.Errorf("with %d names, it has %d sources, and first %s", test.names, len(memory.Sources), memory.Sources[0].ID)
		}
	}
}
