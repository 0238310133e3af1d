package pgurl

import (
	"regexp"
	"strings"
)

// option matches one word of the parameter options, or the two of "-c name=value". It captures the name and the value
// of a setting, which may also be written "-cname=value" and "--name=value".
var option = regexp.MustCompile(`(?s)(?:-c\s*|--)([\w.-]+)=((?:\\.|\S)*)|(?:\\.|\S)+`)

// takeGiven overwrites settings with the values that the parameters of a connection have for them, and removes those
// parameters, which a pooler would refuse. As in the server, a parameter of its own goes before one within options.
func takeGiven(parameters map[string]string, settings ...map[string]string) {
	take := func(name, value string) bool {
		name = strings.ToLower(name)
		for _, of := range settings {
			if _, ours := of[name]; ours {
				of[name] = value
				return true
			}
		}
		return false
	}
	var others []string
	for _, match := range option.FindAllStringSubmatch(parameters["options"], -1) {
		if !take(strings.ReplaceAll(match[1], "-", "_"), backslashed.ReplaceAllString(match[2], "$1")) {
			others = append(others, match[0])
		}
	}
	if parameters["options"] = strings.Join(others, " "); others == nil {
		delete(parameters, "options")
	}
	for name, value := range parameters {
		if take(name, value) {
			delete(parameters, name)
		}
	}
}
