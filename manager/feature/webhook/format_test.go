package webhook

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestBody(t *testing.T) {
	const (
		text    = "a_b ``` <users/all>\n[x](y)"
		whole   = `{"text":"whole","ID":1}`
		discord = `{"allowed_mentions":{"parse":[]},"content":"` + "```" + `\na_b ''' \u003cusers/all\u003e\n[x](y)\n` + "```" + `"}`
		google  = `{"text":"` + "```" + `\na_b ''' ‹users/all\u003e\n[x](y)\n` + "```" + `"}`
		teams   = `{"ID":1,"attachments":[{"content":{"body":[{"inlines":[{"text":"a_b ` + "```" + ` \u003cusers/all\u003e","type":"TextRun"}],"type":"RichTextBlock"},` +
			`{"inlines":[{"text":"[x](y)","type":"TextRun"}],"type":"RichTextBlock"}],"type":"AdaptiveCard","version":"1.2"},` +
			`"contentType":"application/vnd.microsoft.card.adaptive"}],"text":"whole","type":"message"}`
	)
	for url, want := range map[string]string{
		"https://hooks.slack.com/services/T":                  whole,
		"https://chat.test/hooks/T#other":                     whole,
		"https://notdiscord.com/T":                            whole,
		"https://discord.com/api/webhooks/1/T/slack?wait=1":   whole,
		"https://a.logic.azure.com/T#format=json":             whole,
		"https://Discord.com/api/webhooks/1/T":                discord,
		"https://relay.test/T#format=discord":                 discord,
		"https://chat.googleapis.com/v1/spaces/S?key=K":       google,
		"https://prod-1.westus.logic.azure.com:443/workflows": teams,
		"https://a.b.environment.api.powerplatform.com/w":     teams,
	} {
		if got := string(Body(url, text, []byte(whole))); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", url, got, want)
		}
	}
}

func TestLongTextsAreCut(t *testing.T) {
	for _, text := range []string{strings.Repeat("x", 50_000), "x" + strings.Repeat("é", 50_000), strings.Repeat("[firing] disk n: full\n", 5000)} {
		for format, most := range map[string]int{formatDiscord: 2000, formatGoogleChat: 4096} {
			var body struct{ Content, Text string }
			err := json.Unmarshal(Body("https://h.test#format="+format, text, nil), &body)
			if got := body.Content + body.Text; err != nil || utf8.RuneCountInString(got) > most || !strings.HasSuffix(got, "…\n```") || strings.ContainsRune(got, utf8.RuneError) {
				t.Errorf("%s, %.10q: %d bytes, %v", format, text, len(got), err)
			}
		}
		if n := len(Body("https://h.test#format=teams", text, nil)); n > 28_000 {
			t.Errorf("teams, %.10q: %d bytes", text, n)
		}
	}
}
