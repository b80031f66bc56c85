package machines

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var byHand = flag.String("by-hand", "", "test nothing, but boot a laptop and four machines, and put scripts that enter them into this new directory (a full path)")

const byHandUsage = `The machines a (ufw), b (firewalld), c (NAT) and d are up. The laptop has skein, and an app in the folder shop.
  DIR/laptop [COMMAND]    a shell of the laptop's user
  DIR/a [COMMAND]         a shell of root on a
  touch DIR/a.off         also a.on and a.reinstall; the file goes away when that is done
  rm -r DIR               ends it all
`

// lendMachines keeps a rig running for a person, until the directory is removed.
func lendMachines(t *testing.T, dir string) {
	r := newRig(t)
	a, b, c := r.three()
	machines := []*machine{a, b, c, r.boot("d", "203.0.113.4")}
	r.install()
	r.writeApp()
	r.check(os.Mkdir(dir, 0o700))
	for _, m := range machines {
		m.writeEntrance(dir, `eval "$0"`)
	}
	r.laptop.writeEntrance(dir, asAnn(`eval "$0"`)+` "$0"`)
	fmt.Print(strings.ReplaceAll(byHandUsage, "DIR", dir))

	for ; exists(dir); time.Sleep(200 * time.Millisecond) {
		for _, m := range machines {
			for suffix, act := range map[string]func(){".off": m.powerOff, ".on": m.powerOn, ".reinstall": m.reinstall} {
				if request := filepath.Join(dir, m.name+suffix); exists(request) {
					act()
					r.check(os.RemoveAll(request))
				}
			}
		}
	}
}

// writeEntrance writes a program that runs a script on the machine, with the person's command as $0.
func (m *machine) writeEntrance(dir, script string) {
	text := "#!/bin/sh\nexec"
	for _, word := range m.command(script).Args {
		text += " " + quote(word)
	}
	m.check(os.WriteFile(filepath.Join(dir, m.name), []byte(text+` "set +e; ${*:-bash}"`+"\n"), 0o755))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
