package audience

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

const sharePerPercent = WholeShare / 100

// The reasons for which a sample is refused.
const (
	reasonSampleForm  = `a sample needs a percentage and a name: write one like SAMPLE(2.5%, "spring")`
	reasonSampleShare = "the share of this sample is not between 0% and 100%, or has more than four decimals: correct it"
	reasonSampleName  = "the name of this sample is empty, longer than 128 bytes, or holds a control character: choose another"
)

// What stands before and after the name of a sample.
var (
	sampleOpening = regexp.MustCompile(`^\s*\(\s*(\d+(?:\.(\d+))?)\s*%\s*,\s*`)
	sampleClosing = regexp.MustCompile(`^\s*\)`)
)

// cutSample reads the arguments of SAMPLE, with their parentheses, at the front of text, where they take length bytes.
func cutSample(text string) (_ Operand, length int, reason string) {
	opening := sampleOpening.FindStringSubmatch(text)
	if opening == nil {
		return Operand{}, 0, reasonSampleForm
	}
	percent, _ := strconv.ParseFloat(opening[1], 64) // too large a number gives infinity
	if decimals := strings.TrimRight(opening[2], "0"); percent > 100 || len(decimals) > 4 {
		return Operand{}, 0, reasonSampleShare
	}
	rest := text[len(opening[0]):]
	name, nameLength, reason := cutName(rest)
	closing := sampleClosing.FindString(rest[nameLength:])
	switch {
	case reason != "":
		return Operand{}, 0, reason
	case closing == "":
		return Operand{}, 0, reasonSampleForm
	case checkTitle(name) != "":
		return Operand{}, 0, reasonSampleName
	}
	sample := Operand{Kind: Sample, Name: name, Share: uint32(math.Round(percent * sharePerPercent))}
	return sample, len(opening[0]) + nameLength + len(closing), ""
}
