package webhook

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"skein/manager/store/decision"
	"skein/runtime/retryafter"
)

const (
	maxRefusalBytes = 4 << 10
	maxQuote        = 300 // characters
	minToken        = 8   // shorter words of a URL are taken for no secret
)

// refusal is an answer to a post that is no success.
type refusal struct {
	host   string
	status int
	quote  string
	wait   time.Duration // by Retry-After
}

func (r refusal) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%s answered with status %d: %s", r.host, r.status, r.quote), ": ")
}

// readRefusal quotes the start of an answer without the secrets of the URL: error pages often repeat the path.
func readRefusal(to *url.URL, resp *http.Response) refusal {
	b, _ := io.ReadAll(io.LimitReader(resp.Body, maxRefusalBytes)) // the status stands without it
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(b), " ")), " ")
	password, _ := to.User.Password()
	query, _ := url.QueryUnescape(to.RawQuery)
	separator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_' }
	for word := range strings.FieldsFuncSeq(strings.Join([]string{to.Path, query, to.RawQuery, password}, " "), separator) {
		if len(word) >= minToken {
			text = strings.ReplaceAll(text, word, "…")
		}
	}
	wait, _ := retryafter.Parse(resp.Header)
	return refusal{to.Host, resp.StatusCode, decision.OneLine(text, maxQuote), wait}
}
