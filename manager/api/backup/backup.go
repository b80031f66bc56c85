// Package backup has what all sides know of backups: their names, the policies of volumes, the wire types, and their encryption to a recovery key.
//
// The key is a pair: who makes backups needs the public half alone, the secret half stays with the operator, outside of the cluster. The file has
// the format of age (age-encryption.org), so that its tool reads it, too; a cluster's has a snapshot of the store inside, which has a checksum of its
// own. A file that is cut short or changed does not open.
package backup

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"skein/runtime/errkind"
	"skein/runtime/textfile"
)

// NewKey makes a recovery key: the text to keep, a comment with the public half and a line with the secret one, and the public half.
func NewKey() (text, public string, err error) {
	//lint:ignore SA1019 The previous release must be able to use the key, and it knows no post-quantum ones.
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", fmt.Errorf("make a recovery key: %w", err)
	}
	public = id.Recipient().String()
	return fmt.Sprintf("# Recovery key of a skein cluster. Keep it outside of the cluster: whoever has it and a backup has everything.\n# public key: %s\n%s\n", public, id), public, nil
}

// keyLines returns the lines of a key's text without the spaces that editors and password managers put around them.
func keyLines(text string) []string {
	isLineEnd := func(r rune) bool { return r == '\n' || r == '\r' }
	var lines []string
	for line := range strings.FieldsFuncSeq(string(textfile.Decode([]byte(text))), isLineEnd) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// PublicKey finds the public half of a recovery key in a text: the half itself, or all that NewKey made.
func PublicKey(text string) (string, error) {
	for _, line := range keyLines(text) {
		if key, ok := strings.CutPrefix(line, "# public key: "); ok {
			line = key
		}
		//lint:ignore SA1019 Recovery keys are of this kind: see NewKey.
		if r, err := age.ParseX25519Recipient(line); err == nil {
			return r.String(), nil
		}
		if id, err := age.ParseX25519Identity(line); err == nil {
			return id.Recipient().String(), nil
		}
	}
	return "", errkind.Invalid("this is no recovery key: want the text that \"skein swarm recovery-key\" printed, or its public key, which begins with age1")
}

// DataDir is the directory that the backup of a volume consists of.
const DataDir = "_data"

// Seal returns a writer that encrypts to the public halves of keys. The backup is whole once it is closed.
func Seal(w io.Writer, public ...string) (io.WriteCloser, error) {
	var recipients []age.Recipient
	for _, key := range public {
		//lint:ignore SA1019 Recovery keys are of this kind: see NewKey.
		r, err := age.ParseX25519Recipient(key)
		if err != nil {
			return nil, errkind.Invalid("%q is not the public key of a recovery key, which begins with age1", key)
		}
		recipients = append(recipients, r)
	}
	return age.Encrypt(w, recipients...)
}

// Open decrypts a backup with a recovery key, as NewKey made it. Reading fails where the file was changed or ends early.
func Open(r io.Reader, key string) (io.Reader, error) {
	ids, err := age.ParseIdentities(strings.NewReader(strings.Join(keyLines(key), "\n")))
	if err != nil {
		return nil, errkind.Invalid("the recovery key has no line that begins with AGE-SECRET-KEY-1: name the file that \"skein swarm recovery-key\" made")
	}
	in := bufio.NewReader(r)
	head, err := in.Peek(4)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if string(head) != "age-" {
		return nil, errkind.Invalid("this is no backup of a cluster")
	}
	out, err := age.Decrypt(in, ids...)
	if err != nil {
		return nil, errkind.Invalid("the backup does not open: it was made for another recovery key, or is damaged")
	}
	return out, nil
}
