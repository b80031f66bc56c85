package access

import (
	"io"
	"strings"
	"testing"

	"skein/manager/api/stackvolume"
)

func TestNodesAreToldToCheckVolumes(t *testing.T) {
	const mark = `"` + stackvolume.Label + `":`
	for _, line := range []string{"POST /services/create", "POST /services/shop_web/update?version=5"} {
		for _, options := range []string{`null`, `{"Labels":{` + mark + `""}}`, `{"Labels":{` + mark + `"bank"}}`} {
			body := spec("shop_web", `"Mounts":[{"Type":"volume","Source":"shop_data","VolumeOptions":`+options+`}]`)
			r, _, err := check("deploy:shop", "", line, body)
			if got, _ := io.ReadAll(r.Body); err != nil || !strings.Contains(string(got), mark+`"shop"`) {
				t.Errorf("%s: %s: %v", line, got, err)
			}
			r, _, err = check("deploy:shop", "volume:shop_data", line, body)
			if got, _ := io.ReadAll(r.Body); err != nil || strings.Contains(string(got), mark) {
				t.Errorf("%s with the grant: %s: %v", line, got, err)
			}
		}
	}
}

func TestHarmlessRunFlags(t *testing.T) {
	for flags, allowed := range map[string]bool{
		"--domainname=a.example --expose=80/tcp --shm-size 1g": true,
		"--shm-size=1g --privileged":                           false,
		`--shm-size=1g\n--privileged`:                          false,
		"--expose --expose --privileged":                       false,
		"--pid=host --expose=80":                               false,
	} {
		if _, _, err := check("deploy:shop", "", "POST /services/create", spec("shop_web", `"Labels":{"skein.run":"`+flags+`"}`)); (err == nil) != allowed {
			t.Errorf("%s: %v", flags, err)
		}
	}
}
