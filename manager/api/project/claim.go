package project

import (
	"strings"
	"unicode"
)

// A claim is the name that a client gives for the person who runs it, such as ann@laptop. Nothing proves it. So it is kept apart from
// the author, is dropped for an authenticated user, and must never decide about access.
const (
	// ClaimHeader carries the claim from the client to a daemon.
	ClaimHeader = "X-Skein-Claimed-By"
	// QueryClaim carries it from there to the leader.
	QueryClaim = "claimed-by"

	maxClaim = 64 // characters
)

// CleanClaim makes a claim one short, printable word. Without a space it cannot pass for an author, such as "user ann".
func CleanClaim(claim string) string {
	var clean []rune
	for _, c := range claim {
		if len(clean) == maxClaim {
			break
		}
		isVisibleLetter := unicode.IsLetter(c) && !unicode.Is(unicode.Other_Default_Ignorable_Code_Point, c)
		if !isVisibleLetter && !unicode.IsDigit(c) && !strings.ContainsRune("@.-+[]", c) {
			c = '_'
		}
		clean = append(clean, c)
	}
	return string(clean)
}
