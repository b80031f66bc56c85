package access

import "testing"

// requestAmong returns a request in a cluster that has these stacks.
func requestAmong(stacks ...string) *request {
	byID := map[string]string{}
	for _, stack := range stacks {
		byID["id-"+stack] = stack
	}
	return &request{Cluster: Cluster{Stacks: func() map[string]string { return byID }}}
}

func TestWhichNamesAStackOwns(t *testing.T) {
	q := requestAmong("shop", "shop_eu", "bank")
	for _, tc := range []struct {
		why, stack, name string
		owns             bool
	}{
		{"it has the stack's prefix", "shop", "shop_web", true},
		{"the prefix ends with an underscore", "shop", "shopping_web", false},
		{"the stack's own name has no prefix", "shop", "shop", false},
		{"it is another stack's", "shop", "bank_web", false},
		{"a stack with a longer name owns it", "shop", "shop_eu_web", false},
		{"a stack with a shorter name does not count", "shop_eu", "shop_eu_web", true},
		{"it only resembles the longer name", "shop", "shop_europe", true},
		{"the template cannot reach the longer name", "shop", "shop_data{{.Task.Slot}}", true},
		{"the template can reach the longer name", "shop", "shop_e{{.Service.Labels.x}}", false},
		{"the template can trim the space before it", "shop", "shop_e {{- .Service.Labels.x}}", false},
		{"the template hides the prefix", "shop", "{{.Service.Labels.x}}_web", false},
	} {
		if got := q.ownsName(tc.stack, tc.name); got != tc.owns {
			t.Errorf("%s: ownsName(%q, %q) = %v", tc.why, tc.stack, tc.name, got)
		}
	}
}

func TestWhichImagesAStackOwns(t *testing.T) {
	q := requestAmong("shop", "shop-eu", "Wiki", "bank", "Bank")
	for _, tc := range []struct {
		why, stack, repository string
		owns                   bool
	}{
		{"Compose names it so", "shop", "shop-web", true},
		{"older Compose names it so", "shop", "shop_web", true},
		{"repositories are in lower case", "Wiki", "wiki-web", true},
		{"it has no separator", "shop", "shopify", false},
		{"it is the bare name of the stack", "shop", "shop", false},
		{"a stack with a longer name owns it", "shop", "shop-eu-web", false},
		{"a stack with a shorter name does not count", "shop-eu", "shop-eu-web", true},
		{"two stacks differ only in case", "bank", "bank-web", false},
		{"the prefix is that of a registry", "shop", "shop-images.example/web", false},
	} {
		if got := q.ownsImage(tc.stack, tc.repository); got != tc.owns {
			t.Errorf("%s: ownsImage(%q, %q) = %v", tc.why, tc.stack, tc.repository, got)
		}
	}
}

func TestWhichVolumeNamesMayBeEqual(t *testing.T) {
	for _, tc := range []struct {
		a, b  string
		equal bool
	}{
		{"shop_data", "shop_data", true},
		{"shop_data", "shop_data2", false},
		{"shop_data{{.Task.Slot}}", "shop_data2", true},
		{"shop_data{{.Task.Slot}}", "shop_d", false},
		{"shop_data{{.Task.Slot}}", "shop_{{.Task.Slot}}", true},
		{"shop_data{{.Task.Slot}}", "shop_logs{{.Task.Slot}}", false},
	} {
		if mayBeEqual(tc.a, tc.b) != tc.equal || mayBeEqual(tc.b, tc.a) != tc.equal {
			t.Errorf("%q and %q: want %v in both orders", tc.a, tc.b, tc.equal)
		}
	}
}
