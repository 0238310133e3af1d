// Package configdiff names the keys of cluster.yml in which two configurations differ.
package configdiff

import (
	"reflect"
	"regexp"
	"strings"

	"headcount/internal/config"
)

// Keys returns the keys whose values differ between a and b, such as write.timeout. It returns no values, since
// some are secret. If both list exactly one node, it compares that node's keys, such as nodes.listen.
func Keys(a, b config.Config) []string {
	return differing("", reflect.ValueOf(a), reflect.ValueOf(b))
}

// differing compares the values of a section or a key. The path of the whole file is "".
func differing(path string, a, b reflect.Value) (keys []string) {
	if reflect.DeepEqual(a.Interface(), b.Interface()) {
		return nil
	}
	if path == "nodes" && a.Len() == 1 && b.Len() == 1 {
		a, b = a.Index(0), b.Index(0)
	}
	if a.Kind() != reflect.Struct || strings.Contains(path, ".") {
		return []string{path}
	}
	for i := range a.NumField() {
		key := strings.TrimPrefix(path+"."+keyOf(a.Type().Field(i).Name), ".")
		keys = append(keys, differing(key, a.Field(i), b.Field(i))...)
	}
	return keys
}

var wordStart = regexp.MustCompile(`([a-z])([A-Z])|([A-Z])([A-Z][a-z])`)

// keyOf turns the field ConnectionsPerIPMax into connections_per_ip_max. A test of package config holds all keys to this rule.
func keyOf(field string) string {
	return strings.ToLower(wordStart.ReplaceAllString(field, "${1}${3}_${2}${4}"))
}
