package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// recipe is what the test must know of one of the manual's Compose files.
type recipe struct {
	Services map[string]struct {
		Image string
		Build any
		Skein map[string]any `yaml:"x-skein"`
	}
	Volumes map[string]any
}

// standIns returns an override that needs neither the frameworks nor a backup target, and the services that run the app's code.
// It leaves the builds, the names of their images, the routes and the volumes as they are.
func (r recipe) standIns(name string) (override string, ofApp []string) {
	override = "x-skein: !reset null\nservices:\n"
	for key, service := range r.Services {
		keys := `entrypoint: !reset null, user: !reset null, command: [exit, "0"], healthcheck: !override {disable: true}`
		if service.Skein == nil {
			keys += ", deploy: {replicas: 0}"
		}

		if service.Build != nil || strings.HasPrefix(service.Image, name) {
			ofApp = append(ofApp, key)
		} else {
			keys += `, image: "${APP}:v1"`
		}
		override += fmt.Sprintf("  %s: {%s}\n", key, keys)
	}

	if len(r.Volumes) > 0 {
		override += "volumes:\n"
	}
	for key := range r.Volumes {
		override += fmt.Sprintf("  %s: {x-skein: !reset null}\n", key)
	}
	return override, ofApp
}

// requiredValues returns an env file for the variables without which a file cannot be deployed.
func requiredValues(file, stack string) (values string) {
	for _, match := range regexp.MustCompile(`\$\{(\w+):\?|environment: ([A-Z_]+)`).FindAllStringSubmatch(file, -1) {
		values += match[1] + match[2] + "=value-of-" + stack + "\n"
	}
	return values + "DOMAIN=" + stack + ".test\n"
}

// TestRecipesUnderTwoNames deploys the example and each recipe as production and as staging. Each build has a file with its stack's name.
func TestRecipesUnderTwoNames(t *testing.T) {
	paths, err := filepath.Glob("../../docs/frameworks/*/compose.yaml")
	if err != nil || len(paths) < 5 {
		t.Fatalf("found the recipes %v: %v", paths, err)
	}

	for _, path := range append(paths, "../../docs/example/compose.yaml") {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) {
			u := newUser(t)
			production := fmt.Sprint("shop", u.port()) // The cluster is shared.
			staging := fmt.Sprint("staging", u.port())

			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			file := strings.ReplaceAll(string(text), "shop", production)
			var r recipe
			if err := yaml.Unmarshal([]byte(file), &r); err != nil {
				t.Fatal(err)
			}
			override, ofApp := r.standIns(production)
			u.write("compose.yaml", file)
			u.write("compose.override.yaml", override)

			for _, stack := range []string{production, staging} {
				u.write("Dockerfile", fmt.Sprintf("FROM %s\nCOPY Dockerfile /built-for-%s\n", u.image("v1"), stack))
				u.write(stack+".env", requiredValues(file, stack))
				u.run(fmt.Sprintf("skein deploy --env-file %s.env %[1]s", stack), 0, "succeeded", "routes "+stack+".test")
			}

			for _, stack := range []string{production, staging} {
				// It looks the names up again, so it would find one that the other stack's build has moved.
				u.run(fmt.Sprintf("skein deploy --no-build --env-file %s.env %[1]s", stack), 0, "No changes.")
				for _, key := range ofApp {
					u.run(fmt.Sprintf("skein run --like %s_%s -- read /built-for-%[1]s", stack, key), 0)
				}
				u.run("skein stack rm "+stack, 0)
			}
		})
	}
}

func TestFileWithoutNameUnderTwoNames(t *testing.T) {
	u := newUser(t)
	production := fmt.Sprint("shop", u.port())
	staging := fmt.Sprint("staging", u.port())
	file := fmt.Sprintf("services: {web: {build: ., deploy: {replicas: 0}}, worker: {image: %s-web, deploy: {replicas: 0}}}\n", production)
	u.write("Dockerfile", "FROM "+u.image("v1")+"\nCOPY Dockerfile /\n")
	u.write("compose.yaml", file)
	u.run("skein deploy "+production, 0, "succeeded")

	u.run("skein deploy "+staging, 1, "which another stack builds", `Add "name: `+production)

	u.write("compose.yaml", file+"name: "+production)
	u.run("skein deploy "+staging, 0, "service "+staging+"_worker: "+staging+"-web:latest")
	u.run("skein stack rm "+staging+" "+production, 0)
}
