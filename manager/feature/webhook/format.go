package webhook

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/runtime/errkind"
)

// The formats of bodies. A URL chooses one by its fragment, #format=NAME, which is never sent.
const (
	formatJSON       = "json"
	formatDiscord    = "discord"
	formatGoogleChat = "google-chat"
	formatTeams      = "teams"
)

const (
	maxDiscordText = 1950 // bytes; it takes 2,000 characters
	maxChatText    = 4000 // Google Chat shows 4,096 characters, and Teams takes a card of 28 KB
)

// serviceFormat returns the format of the chat service at a host, or nothing if it is none.
func serviceFormat(host string) string {
	host = "." + strings.ToLower(host)
	under := func(domains ...string) bool {
		return slices.ContainsFunc(domains, func(d string) bool { return strings.HasSuffix(host, "."+d) })
	}
	switch {
	case under("hooks.slack.com"):
		return formatJSON
	case under("discord.com", "discordapp.com"):
		return formatDiscord
	case under("chat.googleapis.com"):
		return formatGoogleChat
	case under("logic.azure.com", "api.powerplatform.com"):
		return formatTeams
	}
	return ""
}

// ChosenFormat returns the format that a URL names, or nothing. Its error does not quote the URL.
func ChosenFormat(rawURL string) (string, error) {
	_, fragment, _ := strings.Cut(rawURL, "#")
	name, chosen := strings.CutPrefix(fragment, "format=")
	if !chosen {
		return "", nil
	}
	if all := []string{formatJSON, formatDiscord, formatGoogleChat, formatTeams}; !slices.Contains(all, name) {
		return "", errkind.Invalid("format %.20q: want one of %s", name, strings.Join(all, ", "))
	}
	return name, nil
}

func formatOf(rawURL string) string {
	if name, _ := ChosenFormat(rawURL); name != "" {
		return name
	}
	u, err := url.Parse(rawURL)
	if err != nil || strings.HasSuffix(strings.TrimSuffix(u.Path, "/"), "/slack") { // there Discord takes what Slack takes
		return formatJSON
	}
	return serviceFormat(u.Hostname())
}

type object = map[string]any

// Body is what the receiver at a URL gets: the JSON object whole, or plain text as its chat service takes it. The text makes no mention, link or markup.
func Body(rawURL, text string, whole json.RawMessage) json.RawMessage {
	var body object
	switch formatOf(rawURL) {
	case formatDiscord:
		body = object{"content": codeBlock(text, maxDiscordText), "allowed_mentions": object{"parse": []string{}}}
	case formatGoogleChat: // it refuses fields that it does not know, and has no escape for <users/all>
		body = object{"text": codeBlock(strings.ReplaceAll(text, "<", "‹"), maxChatText)}
	case formatTeams:
		body = object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card(text)}}}
		var fields map[string]json.RawMessage
		_ = json.Unmarshal(whole, &fields) // these hosts also run workflows that read the fields
		for name, value := range fields {
			body[name] = value
		}
	default:
		return whole
	}
	b, _ := json.Marshal(body) // strings and valid JSON
	return b
}

func codeBlock(text string, maxBytes int) string {
	return "```\n" + printable.Cut(strings.ReplaceAll(text, "`", "'"), maxBytes) + "\n```"
}

// card has text runs, in which Markdown means nothing.
func card(text string) object {
	var blocks []object
	for line := range strings.SplitSeq(printable.Cut(text, maxChatText), "\n") {
		blocks = append(blocks, object{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": line}}})
	}
	return object{"type": "AdaptiveCard", "version": "1.2", "body": blocks}
}
