package cli

import (
	"bytes"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"headcount/internal/config"
)

// withSettings returns the text of a cluster.yml with the settings of dev --set, and makes sure that a node can read it.
func withSettings(file []byte, settings []string) ([]byte, error) {
	if len(settings) == 0 {
		return file, nil
	}
	var document yaml.Node
	if err := yaml.Unmarshal(file, &document); err != nil {
		return nil, err
	}
	for _, setting := range settings {
		if err := addSetting(document.Content[0], setting); err != nil {
			return nil, err
		}
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(&document); err != nil {
		return nil, err
	}
	if _, err := config.Parse("cluster.yml", text.Bytes()); err != nil {
		return nil, wrongUsage("--set: %v", err)
	}
	return text.Bytes(), nil
}

func addSetting(root *yaml.Node, setting string) error {
	key, text, hasValue := strings.Cut(setting, "=")
	section, name, hasSection := strings.Cut(key, ".")
	switch {
	case !hasValue || !hasSection:
		return wrongUsage("--set %q: write it like write.expiry_step=1h", setting)
	case key == "postgres.url":
		return wrongUsage("--set postgres.url: give the database with --postgres")
	}
	if _, err := config.DefaultWith(key, text); err != nil {
		return wrongUsage("--set %v", err)
	}
	value := yaml.Node{Kind: yaml.ScalarNode, Value: text}
	if strings.HasPrefix(text, "[") { // a list
		var list yaml.Node
		if err := yaml.Unmarshal([]byte(text), &list); err != nil {
			return err
		}
		value = *list.Content[0]
	}
	*valueOf(valueOf(root, section), name) = value
	return nil
}

// valueOf returns the value of a key in a mapping. If the key is missing, it is added with an empty mapping. It goes
// before the last key, so that the list of nodes stays at the end of the file.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	value := &yaml.Node{Kind: yaml.MappingNode}
	mapping.Content = slices.Insert(mapping.Content, max(len(mapping.Content)-2, 0), &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	return value
}
