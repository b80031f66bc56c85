package backup

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func sealed(t *testing.T, public, content string) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := Seal(&file, public)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func opened(file []byte, key string) (string, error) {
	r, err := Open(bytes.NewReader(file), key)
	if err != nil {
		return "", err
	}
	b, err := io.ReadAll(r)
	return string(b), err
}

func TestBackup(t *testing.T) {
	key, public, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	content := strings.Repeat("the secret of the cluster\n", 10_000) // several chunks
	file := sealed(t, public, content)
	if bytes.Contains(file, []byte("secret of the cluster")) {
		t.Error("the content is in the file in plain")
	}
	if got, err := opened(file, key); err != nil || got != content {
		t.Errorf("opened: %d bytes, %v", len(got), err)
	}
	changed := bytes.Clone(file)
	changed[len(changed)/2] ^= 1
	for name, c := range map[string]struct {
		file []byte
		key  string
		want string
	}{
		"another key":     {file, other, "made for another recovery key"},
		"the public half": {file, public, "AGE-SECRET-KEY-1"},
		"no backup":       {[]byte("{}"), key, "no backup of a cluster"},
		"empty":           {nil, key, "no backup of a cluster"},
		"cut":             {file[:len(file)-1], key, ""},
		"cut at a chunk":  {file[:len(file)-len(content)%(64<<10)-16], key, ""},
		"changed":         {changed, key, ""},
	} {
		if _, err := opened(c.file, c.key); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestPublicKey(t *testing.T) {
	key, public, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	secret := key[strings.Index(key, "AGE-SECRET-KEY-1"):]
	for _, text := range []string{key, public, public + "\n", secret} {
		if got, err := PublicKey(text); err != nil || got != public {
			t.Errorf("public half of %.20q…: %q, %v", text, got, err)
		}
	}
	if _, err := PublicKey("ssh-ed25519 AAAA"); err == nil {
		t.Error("another kind of key is taken")
	}
}
