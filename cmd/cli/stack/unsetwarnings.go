package stack

import "strings"

// unsetResult says what becomes of one variable that a checkout lacks, and of several.
type unsetResult struct{ ofOne, ofSeveral string }

const lastsForOneDeploy = `a value from the shell that only hooks or jobs use lasts for one deploy. "skein env set" stores one for all`

var (
	keyIsKept       = unsetResult{"this key keeps its deployed value", "the keys that use them keep their deployed values"}
	valueHasExpired = unsetResult{"it is unset: " + lastsForOneDeploy, "they are unset: " + lastsForOneDeploy}
	defaultIsTaken  = unsetResult{"the file's default replaces its deployed value", "the file's defaults replace their deployed values"}
)

type unsetVariable struct {
	name   string
	path   []string // of its first use
	result unsetResult
}

// warnOfUnset gives the variables with the same result one line.
func (s *Stack) warnOfUnset(unset []unsetVariable) {
	namesByResult := map[unsetResult][]string{}
	for _, v := range unset {
		namesByResult[v.result] = append(namesByResult[v.result], v.name)
	}

	for _, v := range unset {
		switch names := namesByResult[v.result]; {
		case len(names) == 1:
			s.warnOfMissingValue(v.name+" is not set here, so "+v.result.ofOne, v.path...)
		case names[0] == v.name:
			s.warnOfMissingValue(strings.Join(names, ", ")+" are not set here, so "+v.result.ofSeveral, v.path[0])
		}
	}
}
