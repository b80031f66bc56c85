package stack

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// layers returns services of which each depends on all three of the layer below. The top has 3^(count/3-1) paths to the bottom.
func layers(count int) string {
	var text strings.Builder
	for i := range count {
		dependsOn := ""
		if below := i/3*3 - 3; below >= 0 {
			dependsOn = fmt.Sprintf("s%d, s%d, s%d", below, below+1, below+2)
		}
		fmt.Fprintf(&text, "s%d: {image: x, depends_on: [%s]},", i, dependsOn)
	}
	return text.String()
}

func TestCheckOfDependsOn(t *testing.T) {
	for _, c := range []struct {
		name, services string
		wantErr        string
		wantWaiters    int
	}{
		{name: "300 services in layers", services: layers(300), wantWaiters: 297},
		{
			name:     "a cycle behind the layers",
			services: layers(300) + "y: {image: x, depends_on: [s299, z]}, z: {image: x, depends_on: [y]}",
			wantErr:  "dependency cycle detected: y -> z -> y",
		},
		{
			name:     "the way to a cycle is no part of it",
			services: "a: {image: x, depends_on: [b]}, b: {image: x, depends_on: [c]}, c: {image: x, depends_on: [b]}",
			wantErr:  "dependency cycle detected: b -> c -> b",
		},
		{name: "on itself", services: "a: {image: x, depends_on: [a]}", wantErr: "dependency cycle detected: a -> a"},
		{
			name:     "a cycle of implied dependencies",
			services: "a: {image: x, links: [b]}, b: {image: x, volumes_from: [c]}, c: {image: x, network_mode: 'service:a'}",
			wantErr:  "dependency cycle detected: a -> b -> c -> a",
		},
		{name: "a missing service", services: "a: {image: x, depends_on: [b]}", wantErr: `service "a" depends on undefined service "b"`},
		{
			name:     "a service of another profile",
			services: "a: {image: x, depends_on: [b]}, b: {image: x, profiles: [debug]}",
			wantErr:  `service "a" depends on undefined service "b"`,
		},
		{
			name:     "an optional service of another profile closes no cycle",
			services: "a: {image: x, depends_on: {b: {condition: service_started, required: false}}}, b: {image: x, profiles: [debug], depends_on: [a]}",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.WriteFile("a.yml", []byte("services: {"+c.services+"}"), 0o600); err != nil {
				t.Fatal(err)
			}

			s, err := must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop")

			switch {
			case c.wantErr != "":
				if err == nil || !strings.Contains(err.Error(), c.wantErr) {
					t.Errorf("got %v, want %q", err, c.wantErr)
				}
			case err != nil:
				t.Fatal(err)
			case len(s.dependsOn) != c.wantWaiters:
				t.Errorf("%d services depend on others, want %d", len(s.dependsOn), c.wantWaiters)
			}
		})
	}
}
