package doctor

import (
	"slices"

	"skein/manager/api/checkup"
)

// foldDownNodes returns the findings of an answer with the summary of each dead machine first, in place of those that it stands for.
func foldDownNodes(a checkup.Answer) []checkup.Finding {
	var summaries []checkup.Finding
	others := slices.Clone(a.Findings)

	for _, summary := range a.DownNodes {
		// Log lines need the name of their service above them.
		isCovered := func(f checkup.Finding) bool { return f.DownNode == summary.DownNode && len(f.Logs) == 0 }
		if summary.DownNode == "" || !slices.ContainsFunc(others, isCovered) {
			continue // The node has just returned, or --filter has left nothing of it.
		}

		var details []string
		for _, f := range others {
			for _, detail := range f.Details {
				if isCovered(f) && !slices.Contains(summary.Details, detail) {
					details = append(details, detail)
				}
			}
		}

		summary.Details = slices.Concat(summary.Details, details)
		summaries = append(summaries, summary)
		others = slices.DeleteFunc(others, isCovered)
	}
	return append(summaries, others...)
}
