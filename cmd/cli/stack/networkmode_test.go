package stack

import "testing"

func TestTheNetworkOfAnotherContainer(t *testing.T) {
	for mode, want := range map[string]bool{"service:vpn": true, "container:vpn": true, "host": false, "none": false} {
		inDir(t, "a.yml", `services: {vpn: {image: a}, app: {image: a, network_mode: "`+mode+`"}}`)
		source := must(Open(Input{Files: []string{"a.yml"}}))
		for _, s := range []*Stack{must(source.ReadCompose(t.Context(), "shop")), must(source.ReadDocker("shop"))} {
			exposed := len(s.droppedKeys) == 1 && s.droppedKeys[0].risk.Name == "shop_app.network_mode"
			if exposed != want {
				t.Errorf("%s: %v", mode, s.droppedKeys)
			}
			if want && len(s.Ignored) == 0 {
				t.Errorf("%s: --strict would accept it", mode)
			}
		}
	}
}
