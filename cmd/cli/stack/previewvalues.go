package stack

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/cronjob"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/variables"
)

// This file keeps values out of a preview that none of its services uses. The folder may have production's, managers look for those
// only in the services, and the role preview can read the preview's record and mount its secrets.

// previewLacks reports whether a preview goes without a secret or config: one that only cron jobs use, or an unused one from a variable.
func (s *Source) previewLacks(stack *Stack, kind project.UseKind, data types.FileObjectConfig) bool {
	if s.preview == nil || stack.feedsPreview(project.Use{Kind: kind, Object: data.Name}) {
		return false
	}
	return stack.uses(data.Name) || data.Environment != "" || data.Content != ""
}

func (s *Stack) feedsPreview(use project.Use) bool {
	for _, spec := range s.Services {
		if !cronjob.Is(spec) && variables.Feeds(use, spec) {
			return true
		}
	}
	return false
}

// showsInPreview reports whether the value of a variable at one place ends up in a service of the confined stack.
func (s *Source) showsInPreview(stack *Stack, use fileUse, value string) bool {
	// Without its schedule a cron job would become a service of the preview's next deploy.
	if strings.HasSuffix(use.Key, cronjob.LabelSchedule) || strings.HasPrefix(use.Text[0], cronjob.LabelSchedule+"=") {
		return true
	}
	_, keyIsSet := s.app.set[use.Key]
	isOverridden := keyIsSet && !slices.Contains(variables.NamesIn(use.Use), use.Key)
	if use.Kind == project.UseBuild || isOverridden || !stack.feedsPreview(use.Use) {
		return false
	}
	isBelow := func(key string) bool { return strings.HasPrefix(shapeOf(use.path)+".", "services.*."+key+".") }
	if !isBelow(extension) && !isBelow("routes") && !isBelow("deploy.labels") {
		return true
	}
	// These keys become labels, of which a preview loses some.
	for label, text := range stack.Services[use.path[1]].Labels {
		known, isSetting := setting.Find(setting.Service, label)
		if strings.Contains(label+"="+text, value) || isSetting && known.Stored(value) == text {
			return true
		}
	}
	// The preview's hosts are made from production's.
	isRoute := isBelow("routes") || isBelow(extension+".routes") || strings.Contains(use.Key+" "+use.Text[0], route.Label)
	value = strings.ToLower(value)
	for host := range s.preview.hosts {
		if isRoute && (strings.Contains(host, value) || strings.Contains(value, host)) {
			return true
		}
	}
	return false
}
