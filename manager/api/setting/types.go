package setting

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"

	"skein/manager/api/printable"
)

// Kind is the shape of a value in a Compose file, as far as an editor can check it.
type Kind int

// The kinds.
const (
	KindText Kind = iota
	KindWord      // one of Form.Words
	KindInteger
	KindDuration
	KindList // a list, or one text
)

// Form describes the values of a setting.
type Form struct {
	Kind  Kind
	Want  string   // completes "want" in an error
	Words []string // the values of a KindWord; of other kinds, the words that they take too

	// respell returns the stored form of a text. It must leave alone all that a release has accepted. If it is nil, there is one spelling.
	respell func(text string) string
	valid   func(stored string) bool
}

// Stored returns a value in the spelling that nodes of every release read.
func (f *Form) Stored(text string) string {
	if f.respell == nil {
		return text
	}
	return f.respell(text)
}

// valueType reads stored values. parse must accept no more than the released nodes do, because they read the same labels.
type valueType[T any] struct {
	Form
	parse func(stored string) (T, bool)
}

// except refuses some texts that the type would take.
func (t valueType[T]) except(refused ...string) valueType[T] {
	parse := t.parse
	t.parse = func(stored string) (T, bool) {
		value, ok := parse(stored)
		return value, ok && !slices.Contains(refused, stored)
	}
	return t
}

// emptyAs reads an empty label as another text.
func (t valueType[T]) emptyAs(text string) valueType[T] {
	parse := t.parse
	t.parse = func(stored string) (T, bool) { return parse(cmp.Or(stored, text)) }
	return t
}

// orOff also takes the word off, which has the given value.
func (t valueType[T]) orOff(value T) valueType[T] {
	wider := t
	wider.Want += ", or off"
	wider.Words = []string{off}
	wider.respell = func(text string) string {
		if IsOff(text) {
			return off
		}
		return t.Stored(text)
	}
	wider.parse = func(stored string) (T, bool) {
		if stored == off {
			return value, true
		}
		return t.parse(stored)
	}
	return wider
}

// storingTrueAndFalse is for the switches for which releases took these two words, and stored them as they were.
func (t valueType[T]) storingTrueAndFalse() valueType[T] {
	wider := t
	wider.respell = func(text string) string {
		if text == "true" || text == "false" {
			return text
		}
		return onOrOff(text)
	}
	wider.parse = func(stored string) (T, bool) { return t.parse(onOrOff(stored)) }
	return wider
}

func boolean() valueType[bool] {
	return valueType[bool]{oneOf(on, off).Form, func(stored string) (bool, bool) { return stored == on, stored == on || stored == off }}
}

func oneOf(words ...string) valueType[string] {
	want := words[0]
	if last := len(words) - 1; last > 0 {
		want = strings.Join(words[:last], ", ") + " or " + words[last]
	}
	form := Form{Kind: KindWord, Want: want, Words: words, respell: onOrOff}
	return valueType[string]{form, func(stored string) (string, bool) { return stored, slices.Contains(words, stored) }}
}

// signal reads HUP or SIGHUP as HUP.
func signal() valueType[string] {
	names := oneOf("HUP", "USR1", "USR2", "WINCH", "ALRM", "INT", "QUIT")
	return valueType[string]{Form{Want: names.Want}, func(stored string) (string, bool) { return names.parse(strings.TrimPrefix(stored, "SIG")) }}
}

// text takes any value. If the value has a grammar, the feature that reads it checks that.
func text(want string) valueType[string] {
	return valueType[string]{Form{Want: want}, func(stored string) (string, bool) { return stored, true }}
}

// list is a text whose items a Compose file may give as a list.
func list(want string) valueType[string] {
	t := text(want)
	t.Kind = KindList
	return t
}

func textUpTo(bytes int) valueType[string] {
	form := Form{Want: fmt.Sprintf("at most %d bytes of text", bytes)}
	return valueType[string]{form, func(stored string) (string, bool) { return stored, len(stored) <= bytes }}
}

// name reads a name of limited length. first is the class of characters that may begin it.
func name(first string, longest int) valueType[string] {
	pattern := regexp.MustCompile(`^` + first + `[\w.-]*$`)
	form := Form{Want: fmt.Sprintf("a name of at most %d letters, digits, dots, dashes and underscores", longest)}
	return valueType[string]{form, func(stored string) (string, bool) {
		return stored, len(stored) <= longest && pattern.MatchString(stored)
	}}
}

const letterOrDigit = `[a-zA-Z0-9]`

// noLimit is an upper bound that is not worth telling.
const noLimit = math.MaxInt64

func integer(least, most int) valueType[int] {
	form := Form{Kind: KindInteger, Want: fmt.Sprintf("a whole number from %d to %d", least, most)}
	if most == noLimit {
		form.Want = fmt.Sprintf("a whole number, %d or more", least)
	}
	return valueType[int]{form, func(stored string) (int, bool) {
		n, err := strconv.Atoi(stored)
		return n, err == nil && n >= least && n <= most
	}}
}

// apiPort leaves out the ports that a starting daemon needs for the cluster, its registry and its routes.
func apiPort() valueType[int] {
	form := Form{Kind: KindInteger, Want: "a port from 1024 to 65535 other than 2377 and 2378"}
	return valueType[int]{form, func(stored string) (int, bool) {
		port, ok := integer(1024, 65535).parse(stored)
		return port, ok && port != 2377 && port != 2378
	}}.orOff(0)
}

// unsigned reads a number without a sign that fits into so many bits.
func unsigned(least uint64, bits int, want string) valueType[uint64] {
	return valueType[uint64]{Form{Kind: KindInteger, Want: want}, func(stored string) (uint64, bool) {
		n, err := strconv.ParseUint(stored, 10, bits)
		return n, err == nil && n >= least
	}}
}

func number(least, most float64, want string) valueType[float64] {
	return valueType[float64]{Form{Want: want}, func(stored string) (float64, bool) {
		n, err := strconv.ParseFloat(stored, 64)
		return n, err == nil && n >= least && n <= most
	}}
}

func positive() valueType[float64] { return number(1e-9, 1e15, "a number above 0") }

func cpus() valueType[float64] { return number(0.01, 1<<14, "a number of CPUs, at least 0.01") }

// percentage allows a percent sign after a number.
func percentage[T any](t valueType[T]) valueType[T] {
	return valueType[T]{Form{Want: t.Want + ", in percent"}, func(stored string) (T, bool) { return t.parse(strings.TrimSuffix(stored, "%")) }}
}

func risingPercentages() valueType[[]int] {
	form := Form{Kind: KindList, Want: "rising percentages from 1 to 100, such as 10,50"}
	return valueType[[]int]{form, func(stored string) (steps []int, _ bool) {
		last := 0
		for item := range strings.SplitSeq(stored, ",") {
			n, err := strconv.Atoi(strings.Trim(item, " %"))
			if err != nil || n <= last || n > 100 {
				return nil, false
			}
			steps = append(steps, n)
			last = n
		}
		return steps, true
	}}
}

func size(least, most int64, want string) valueType[int64] {
	return valueType[int64]{Form{Want: want}, func(stored string) (int64, bool) {
		n, err := units.RAMInBytes(stored)
		return n, err == nil && n >= least && n <= most
	}}
}

func memory() valueType[int64] { return size(6<<20, 1<<48, "a size such as 200M, at least 6M") }

// Amount is a quantity of a resource, or a share of another quantity.
type Amount struct {
	Value   float64
	Percent bool
}

func shareOr[T int64 | float64](absolute valueType[T]) valueType[Amount] {
	return valueType[Amount]{Form{Want: "a share such as 60%, or " + absolute.Want}, func(stored string) (Amount, bool) {
		if share, isShare := strings.CutSuffix(stored, "%"); isShare {
			value, ok := positive().parse(share)
			return Amount{Value: value, Percent: true}, ok
		}
		value, ok := absolute.parse(stored)
		return Amount{Value: float64(value)}, ok
	}}
}

// aboveZero is the lower bound of durations that may be anything but 0.
const aboveZero = time.Nanosecond

func duration(least, most time.Duration) valueType[time.Duration] {
	want := "a duration such as 30s or 2h"
	if most != noLimit && most < time.Hour {
		want = "a duration such as 5s"
	}
	if least == aboveZero {
		want = "a duration above zero"
	} else if least > 0 {
		want = "a duration of " + printable.ExactDuration(least) + " or more"
	}
	if most%day == 0 {
		want += fmt.Sprintf(", up to %dd", most/day)
	} else if most != noLimit {
		want += ", up to " + printable.ExactDuration(most)
	}
	return valueType[time.Duration]{Form{Kind: KindDuration, Want: want, respell: WithoutDays}, func(stored string) (time.Duration, bool) {
		d, err := time.ParseDuration(stored)
		return d, err == nil && d >= least && d <= most
	}}
}

// Retention says which backups stay: those up to an age, or a number of the newest.
type Retention struct {
	Age   time.Duration
	Count int
}

func retention() valueType[Retention] {
	// Whole days are stored as they are, because releases read them for this setting.
	wholeDays := func(text string) (time.Duration, bool) {
		days, hasUnit := strings.CutSuffix(text, "d")
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * day, hasUnit && err == nil
	}
	form := Form{Want: "an age such as 30d or 36h, or a number of backups"}
	form.respell = func(text string) string {
		if _, ok := wholeDays(text); ok {
			return text
		}
		return WithoutDays(text)
	}
	return valueType[Retention]{form, func(stored string) (Retention, bool) {
		if age, ok := wholeDays(stored); ok {
			return Retention{Age: age}, age > 0
		}
		if count, err := strconv.Atoi(stored); err == nil {
			return Retention{Count: count}, count > 0
		}
		age, err := time.ParseDuration(stored)
		return Retention{Age: age}, err == nil && age > 0
	}}
}

// command reads a list in JSON, or a line for the shell.
func command() valueType[[]string] {
	form := Form{Kind: KindList, Want: "a command that is not empty, as a list or as a line for the shell"}
	return valueType[[]string]{form, func(stored string) (words []string, _ bool) {
		if json.Unmarshal([]byte(stored), &words) != nil && strings.TrimSpace(stored) != "" {
			words = []string{"/bin/sh", "-c", stored}
		}
		return words, len(words) > 0
	}}
}

// commandOrTrue leaves it to its feature to tell the word from a command.
func commandOrTrue() valueType[[]string] {
	t := command()
	t.Want = "true, or " + t.Want
	t.Words = []string{on}
	return t
}

// A schedule and its time zone are checked together, by Times.
func cronSchedule() valueType[string] {
	t := text("five fields as in a crontab, a word such as @daily, or @every DURATION")
	t.respell = scheduleWithoutDays
	return t
}

func timeZone() valueType[string] { return text("a time zone such as Europe/Berlin") }
