package volumes

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"skein/manager/api/backup"
)

func TestATargetKeepsWhatIsNotGiven(t *testing.T) {
	old := backup.Target{URL: "/b", Nodes: []string{"n"}, RecoveryKey: "k", NoClusterKey: true, Limit: 5, Schedule: "off", Keep: "365d"}
	for given, want := range map[string]backup.Target{
		"":      old,
		"limit": {URL: "restic:/r", RecoveryKey: "k", Schedule: "off", Keep: "365d"},
		"node recovery-key no-cluster-key state-schedule state-keep": {URL: "/b", Limit: 5},
	} {
		got := backup.Target{URL: want.URL}
		keepSettings(&got, old, func(flag string) bool { return slices.Contains(strings.Fields(given), flag) })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with %q given: got %+v, want %+v", given, got, want)
		}
	}
}

func TestKeysAsEditorsSaveThem(t *testing.T) {
	key, public, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	var sealed bytes.Buffer
	w, err := backup.Seal(&sealed, public)
	if err != nil || w.Close() != nil {
		t.Fatal("cannot seal a backup:", err)
	}
	utf16 := func(order unicode.Endianness) func(string) string {
		return func(text string) string {
			encoded, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
			return encoded
		}
	}
	for name, saveAs := range map[string]func(string) string{
		"byte order mark":  func(text string) string { return "\ufeff" + text },
		"CRLF":             strings.NewReplacer("\n", "\r\n").Replace,
		"CR":               strings.NewReplacer("\n", "\r").Replace,
		"trailing spaces":  strings.NewReplacer("\n", " \t\u00a0\n").Replace,
		"indented":         func(text string) string { return "\n  " + strings.ReplaceAll(text, "\n", "\n  ") },
		"no last line end": strings.TrimSpace,
		"UTF-16 LE":        utf16(unicode.LittleEndian),
		"UTF-16 BE":        utf16(unicode.BigEndian),
	} {
		t.Run(name, func(t *testing.T) {
			write := func(text string) string {
				path := filepath.Join(t.TempDir(), "file")
				if err := os.WriteFile(path, []byte(saveAs(text)), 0o600); err != nil {
					t.Fatal(err)
				}
				return path
			}
			if got, err := PublicKey(write(key)); err != nil || got != public {
				t.Errorf("public key: %q, %v", got, err)
			}
			text, err := ReadRecoveryKey(write(key))
			if err == nil {
				_, err = backup.Open(bytes.NewReader(sealed.Bytes()), text)
			}
			if err != nil {
				t.Errorf("open a backup: %v", err)
			}

			t.Setenv("RESTIC_PASSWORD_FILE", write("open sésame\n"))
			target := backup.Target{URL: "restic:/mnt/restic"}
			if err := addCredentials(&target, nil); err != nil || !slices.Equal(target.Env, []string{"RESTIC_PASSWORD=open sésame"}) {
				t.Errorf("password: %q, %v", target.Env, err)
			}
		})
	}
}
