package runflags

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestApply(t *testing.T) {
	for text, want := range map[string]string{
		"--privileged":                   `"Privileged":true`,
		"--pid=host":                     `"PidMode":"host"`,
		"--shm-size 1k":                  `"ShmSize":1024`,
		"--tmpfs /t:size=1m":             `"Tmpfs":{"/t":"size=1m"}`,
		"--security-opt label=disable":   `"SecurityOpt":["no-new-privileges","label=disable"]`,
		"--device-cgroup-rule 'c 1:* r'": `["c 1:* r"]`,
		"--device /dev/a:r":              `{"PathOnHost":"/dev/a","PathInContainer":"/dev/a","CgroupPermissions":"r"}`,
		"--device /dev/a:/dev/b":         `"PathInContainer":"/dev/b","CgroupPermissions":"rwm"`,
		"--device a.com/gpu=0":           `"Driver":"cdi","Count":0,"DeviceIDs":["a.com/gpu=0"]`,
		"--device-read-bps /dev/a:1k":    `"BlkioDeviceReadBps":[{"Path":"/dev/a","Rate":1024}]`,
		"--gpus all":                     `"Count":-1`,
		`--gpus '"device=0,2"'`:          `"Count":0,"DeviceIDs":["0","2"]`,
		"--expose 80-81":                 `{"80/tcp":{},"81/tcp":{}}`,
		"--gpus device=0,2":              "not both",
		"--pid sideways":                 "want a mode",
		"--device a":                     "want /HOST",
		"--network host":                 "use the service's own option",
		"privileged":                     "is not an option",
		"--domainname 'open":             "closing quote",
	} {
		req := container.CreateRequest{Config: &container.Config{}, HostConfig: &container.HostConfig{SecurityOpt: []string{"no-new-privileges"}}}
		err := Apply(text, req.Config, req.HostConfig)
		got, _ := json.Marshal(req)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
