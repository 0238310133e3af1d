package api

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/node"
	"headcount/pgsink"
)

// describedType is the part of a schema that says what a Go type says.
type describedType struct {
	Ref               string `json:"$ref"`
	Type, Description string
	Required          []string
	Properties        map[string]describedType
	Items             *describedType
	Examples          []any
}

func readSchemas(t *testing.T) map[string]describedType {
	t.Helper()
	var document struct {
		Components struct{ Schemas map[string]json.RawMessage }
	}
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatal(err)
	}
	schemas := make(map[string]describedType)
	for name, text := range document.Components.Schemas {
		var schema describedType
		if json.Unmarshal(text, &schema) == nil { // one with several types describes no Go type
			schemas[name] = schema
		}
	}
	return schemas
}

// jsonField is a member of the JSON of a struct.
type jsonField struct {
	of       reflect.Type
	optional bool
}

func jsonFields(of reflect.Type) map[string]jsonField {
	fields := make(map[string]jsonField)
	for field := range of.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case name == "-" || !field.IsExported():
		case field.Anonymous && field.Type.Kind() == reflect.Pointer:
			for name, inner := range jsonFields(field.Type.Elem()) {
				fields[name] = jsonField{inner.of, true}
			}
		case field.Anonymous:
			maps.Copy(fields, jsonFields(field.Type))
		default:
			fields[name] = jsonField{field.Type, strings.Contains(options, "omit")}
		}
	}
	return fields
}

func schemaType(of reflect.Type) string {
	switch zero := reflect.Zero(of); {
	case of.Kind() == reflect.String || of == reflect.TypeFor[time.Time]():
		return "string"
	case zero.CanInt() || zero.CanUint():
		return "integer"
	case zero.CanFloat():
		return "number"
	}
	return map[reflect.Kind]string{reflect.Bool: "boolean", reflect.Slice: "array", reflect.Struct: "object", reflect.Map: "object"}[of.Kind()]
}

// Real replies are validated in systemtest. They never have every field, which the types do.
func TestOpenAPIDescribesEveryFieldOfTheStatus(t *testing.T) {
	type postgres struct { // as package cli fills it in
		Configured bool `json:"configured"`
		*pgsink.Status
	}
	schemas := readSchemas(t)
	var compare func(path string, of reflect.Type, schema describedType)
	compare = func(path string, of reflect.Type, schema describedType) {
		if schema.Ref != "" {
			schema = schemas[strings.TrimPrefix(schema.Ref, "#/components/schemas/")]
		}
		if path == ".postgres" {
			of = reflect.TypeFor[postgres]()
		} else if of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		if schema.Description == "" && !strings.HasSuffix(path, "[]") {
			t.Errorf("%s has no description", path)
		}
		switch {
		case schema.Type != schemaType(of):
			t.Errorf("%s is a %v, and described as %q", path, of, schema.Type)
		case schema.Type == "array":
			compare(path+"[]", of.Elem(), *schema.Items)
		case schema.Type == "object" && of.Kind() == reflect.Struct:
			fields := jsonFields(of)
			if has, described := slices.Sorted(maps.Keys(fields)), slices.Sorted(maps.Keys(schema.Properties)); !slices.Equal(has, described) {
				t.Errorf("%s has the fields\n%v\nand openapi.json describes\n%v", path, has, described)
				return
			}
			for name, field := range fields {
				if slices.Contains(schema.Required, name) == field.optional {
					t.Errorf("%s.%s may be left out: %t, but openapi.json says otherwise", path, name, field.optional)
				}
				compare(path+"."+name, field.of, schema.Properties[name])
			}
		}
	}
	compare("", reflect.TypeFor[node.Status](), schemas["ClusterStatus"])
}

func TestOpenAPIListsEveryCode(t *testing.T) {
	listed := readSchemas(t)["Finding"].Properties["code"].Examples
	for _, kind := range finding.Kinds {
		if !slices.Contains(listed, any(string(kind.Code))) {
			t.Errorf("the examples of Finding.code lack %s", kind.Code)
		}
	}
	if len(listed) != len(finding.Kinds) {
		t.Errorf("Finding.code has %d examples for %d codes", len(listed), len(finding.Kinds))
	}
}
